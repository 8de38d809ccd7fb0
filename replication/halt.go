package replication

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// announceInterval is the pause before a member that has not answered is told of the halt again.
const announceInterval = time.Second

// Divergence connects the Halter to the state machine. With the zero value, every error of Apply is fatal.
type Divergence struct {
	// Found reports whether an error of Apply means that the state is whole, but differs from the leader's.
	Found func(err error) (offset uint64, found bool)
	// Accept lets the state machine apply entries in spite of the difference. It returns the last entry that
	// its own files contain from an earlier run, or 0.
	Accept func() (index uint64)
	// Rebuild is called when an operator has decided to replace the data of this node, which has halted.
	Rebuild func(ctx context.Context) error
}

// Halter takes a node out of its cluster when its data differs, without losing what the node has acknowledged.
// A node that has halted runs no raft, also after a restart, so it neither votes nor leads nor compacts its log.
// It keeps its data in a final snapshot, which is its backup. See docs/decisions/0027-damaged-data.md.
//
// A Halter is safe for concurrent use.
type Halter struct {
	r     *Replica
	tasks *task.Group // outlives the tasks of the replica

	once   sync.Once
	halted context.Context
	end    context.CancelCauseFunc

	preserving sync.Mutex
}

// newHalter returns the Halter of a replica whose storage is open.
func newHalter(r *Replica) *Halter {
	h := &Halter{r: r, tasks: task.NewGroup()}
	h.halted, h.end = context.WithCancelCause(context.Background())
	if stored := r.storage.Halt(); stored != nil {
		h.once.Do(func() { h.refuse(stored) })
	}
	return h
}

// Context returns a context that ends when the node halts. Its cause is Err.
func (h *Halter) Context() context.Context { return h.halted }

// Err returns the *fault.Error with which the node refuses requests, or nil if it has not halted.
func (h *Halter) Err() error {
	if h.halted.Err() == nil {
		return nil
	}
	return context.Cause(h.halted)
}

// Offset returns the offset at which the node has found that its data differs.
func (h *Halter) Offset() (offset uint64, halted bool) {
	if stored := h.r.storage.Halt(); stored != nil {
		return stored.Offset, true
	}
	return 0, false
}

// Halt halts the node, which must have a data directory. The node refuses requests when Halt returns, and
// stops raft in the background. Later calls do nothing.
func (h *Halter) Halt(offset uint64, reason error) {
	h.once.Do(func() {
		halt := storage.Halt{Offset: offset, Reason: reason.Error()}
		if err := h.r.storage.SetHalt(halt); err != nil {
			h.r.cfg.Logger.Error("cannot record the halt", "error", err) // preserve tries again
		}
		h.refuse(&halt)
	})
}

func (h *Halter) refuse(halt *storage.Halt) {
	h.r.cfg.Logger.Error("this node has halted, and keeps its data", "offset", halt.Offset, "reason", halt.Reason)
	h.end(fault.New(fault.NoLeader, "node %s has halted at offset %d and serves only backups (%s): "+
		`ask another node, and see "A node has halted" in the manual`, h.r.cfg.ID, halt.Offset, halt.Reason))
}

// applyFailed halts the node if its state differs. Any other error is fatal, unless the node has halted before.
func (h *Halter) applyFailed(err error) {
	if h.Err() != nil {
		return
	}
	if found := h.r.cfg.Divergence.Found; found != nil && h.r.cfg.Dir != "" {
		if offset, differs := found(err); differs {
			h.Halt(offset, err)
			return
		}
	}
	h.r.fail(err)
}

// run waits for the halt and carries it out. It is started when the replica is open.
func (h *Halter) run() {
	select {
	case <-h.halted.Done():
	case <-h.tasks.Done():
	}
	if h.Err() == nil {
		return
	}
	h.r.writer.Close()
	_ = h.r.stopRaft() // Close returns the error
	for _, m := range h.others() {
		h.tasks.Go(func() { h.announce(m) })
	}
	if err := h.preserve(); err != nil {
		h.r.cfg.Logger.Error("cannot write the final snapshot; a request for a backup tries again", "error", err)
	}
}

// close returns when the final snapshot, if one is due, has been written.
func (h *Halter) close() {
	h.tasks.Cancel()
	h.tasks.Wait()
	h.preserving.Lock()
	defer h.preserving.Unlock()
}

// announce tells a member of the halt, until the member answers.
func (h *Halter) announce(m Member) {
	for ok := true; ok; ok = task.Sleep(h.tasks, announceInterval) {
		ctx, cancel := h.r.WithTimeout(h.tasks, h.r.cfg.Timeouts.Probe)
		_, err := peer.CallJSON[struct{}](ctx, h.r.port, m, peer.MethodHalted, struct{}{})
		cancel()
		if _, refused := errors.AsType[*fault.Error](err); err == nil || refused {
			return
		}
	}
}

// serveHalted serves peer.MethodHalted with a snapshot. This node may be the only one that has the acknowledged
// results, and a replay of its log after a restart may compute the results of the caller instead.
func (h *Halter) serveHalted(_ context.Context, from string, _ struct{}) (struct{}, error) {
	h.r.cfg.Logger.Warn("a member has halted because its data differs: taking a snapshot", "member", from)
	h.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(h.tasks, h.r.cfg.Timeouts.Request)
		defer cancel()
		_ = h.r.machine.Applied.Wait(ctx, h.r.raft.CommitIndex()) // an earlier snapshot is better than none
		if err := h.r.Snapshots.Take(h.tasks); err != nil && h.tasks.Err() == nil && h.Err() == nil {
			h.r.cfg.Logger.Error("cannot take the snapshot", "error", err)
		}
	})
	return struct{}{}, nil
}

// preserve writes the final snapshot unless it exists. The node must have halted.
func (h *Halter) preserve() error {
	h.preserving.Lock()
	defer h.preserving.Unlock()
	r := h.r
	_ = r.stopRaft() // waits until raft has released the state machine

	halt := *r.storage.Halt()
	earlier, _ := r.storage.Applied.Position()
	halt.Index = max(halt.Index, r.machine.Applied.Index(), earlier, r.cfg.Divergence.Accept())
	if err := r.storage.SetHalt(halt); err != nil {
		return err
	}
	// If the difference was found in the replay at a start, the earlier run has acknowledged later entries.
	if err := r.machine.Finish(r.storage.Log, min(halt.Index, r.storage.Log.Last())); err != nil {
		return err
	}

	at := r.machine.Applied.Position()
	snapshots, err := r.storage.Snapshots.List()
	if err != nil {
		return err
	}
	if len(snapshots) > 0 && snapshots[0].Index == at.Index && !r.storage.NewestIsPrivate() {
		return nil
	}
	release := r.machine.RequireWhole()
	defer release()
	_, err = r.machine.WriteSnapshot(r.storage.Snapshots, &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, Index: at.Index, Term: at.Term,
		Configuration: raft.Configuration{Servers: r.raft.Roster.Servers()}, ConfigurationIndex: at.Index,
	})
	return err
}

// backup is preserve for a client.
func (h *Halter) backup() error {
	if err := h.preserve(); err != nil {
		return fault.New(fault.NoLeader, "node %s has halted, and cannot write its final snapshot: %v", h.r.cfg.ID, err)
	}
	return nil
}

// Rebuild asks the member id, which must have halted, to replace its data with a copy from the others. The
// error is a *fault.Error.
func (h *Halter) Rebuild(ctx context.Context, id string) error {
	if id == h.r.cfg.ID {
		_, err := h.serveRebuild(ctx, id, struct{}{})
		return err
	}
	roster := h.r.raft.Roster
	s, ok := roster.Lookup(id)
	if !ok {
		return fault.New(fault.NotFound, "there is no member %q", id)
	}
	_, err := peer.CallJSON[struct{}](ctx, h.r.port, roster.Member(s), peer.MethodRebuild, struct{}{})
	if _, refused := errors.AsType[*fault.Error](err); err == nil || refused {
		return err
	}
	return fault.New(fault.Timeout, "%s does not answer, and must run to be rebuilt: %v", id, err)
}

// serveRebuild serves peer.MethodRebuild.
func (h *Halter) serveRebuild(ctx context.Context, _ string, _ struct{}) (struct{}, error) {
	if h.Err() == nil {
		return struct{}{}, fault.New(fault.InvalidArgument, "%s has not halted, so it needs no rebuild", h.r.cfg.ID)
	}
	if !h.othersHaveQuorum(ctx) {
		return struct{}{}, fault.New(fault.InvalidArgument, "%s keeps its data, because the other nodes have no majority "+
			"that could rebuild it: start them, or restore the cluster from the backup of one node", h.r.cfg.ID)
	}
	return struct{}{}, fault.From(h.r.cfg.Divergence.Rebuild(ctx))
}

// othersHaveQuorum asks the members that this node knows, because they may have changed since the halt.
func (h *Halter) othersHaveQuorum(ctx context.Context) bool {
	return slices.ContainsFunc(h.others(), func(m Member) bool {
		ctx, cancel := h.r.WithTimeout(ctx, 2*h.r.cfg.Timeouts.Probe)
		defer cancel()
		_, err := peer.CallJSON[struct{}](ctx, h.r.port, m, peer.MethodQuorum, struct{}{})
		if fault.Is(err, fault.NotEnabled) { // the member runs version 0.4, and can answer only as the leader
			_, err = h.r.port.Call(ctx, m.Address, m.ID, peer.Control, peer.MethodReadIndex, nil)
		}
		return err == nil
	})
}

// serveQuorum serves peer.MethodQuorum.
func (h *Halter) serveQuorum(ctx context.Context, _ string, _ struct{}) (struct{}, error) {
	return struct{}{}, h.r.ReadIndex(ctx)
}

// others returns the other members.
func (h *Halter) others() (members []Member) {
	for _, s := range h.r.raft.Roster.Servers() {
		if m := h.r.raft.Roster.Member(s); m.ID != h.r.cfg.ID {
			members = append(members, m)
		}
	}
	return members
}

// HasHalted reports whether the replica in a directory has halted, even if its files are damaged.
func HasHalted(dir string) bool { return storage.HasHalt(dir) }
