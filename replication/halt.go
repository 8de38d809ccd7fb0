package replication

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// announceInterval is the pause between attempts to tell a member that this node has halted.
const announceInterval = time.Second

// Divergence connects the Halter to the state machine. With the zero value, every error of Apply is fatal.
type Divergence struct {
	// Found reports whether err, which Apply has returned, means that the local state is intact but differs
	// from the leader's state. If so, it also returns the offset at which the difference was found.
	Found func(err error) (offset uint64, found bool)
	// Accept tells the state machine to continue applying entries although its state differs from the leader's.
	// After a restart, the state machine's own files may already include entries that the replay of the log has not
	// reached. Accept returns the index of the last such entry, or 0 if there is none.
	Accept func() (index uint64)
	// Rebuild is called when an operator has decided to replace the data of this node.
	Rebuild func(ctx context.Context) error
}

// Halter takes a node out of its cluster when the node's data has diverged, without losing the writes that
// the node has acknowledged. A halted node does not run raft, even after a restart, so it does not vote,
// lead or compact its log. It keeps its data in a final snapshot, which it serves as its backup. See
// docs/decisions/0027-damaged-data.md.
//
// A Halter is safe for concurrent use.
type Halter struct {
	r *Replica
	// tasks holds the Halter's goroutines, which keep running after the replica's tasks are canceled.
	tasks *task.Group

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
			// It is enough to log the error, because Halter.preserve tries again to write the halt to disk.
			h.r.cfg.Logger.Error("cannot record the halt", "error", err)
		}
		h.refuse(&halt)
	})
}

func (h *Halter) refuse(halt *storage.Halt) {
	h.r.cfg.Logger.Error("this node has halted, and keeps its data", "offset", halt.Offset, "reason", halt.Reason)
	h.end(fault.New(fault.NoLeader, "node %s has halted at offset %d and serves only backups (%s): "+
		`ask another node, and see "A node has halted" in the manual`, h.r.cfg.ID, halt.Offset, halt.Reason))
}

// applyFailed handles an error of the state machine. It halts the node if err means that the state has
// diverged. Any other error is fatal, unless the node has already halted.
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

// run waits until the node halts. It then stops raft, notifies the other members and writes the final
// snapshot. Open starts it in a goroutine.
func (h *Halter) run() {
	select {
	case <-h.halted.Done():
	case <-h.tasks.Done():
	}
	if h.Err() == nil {
		return
	}
	h.r.writer.Close()
	_ = h.r.stopRaft() // Replica.Close reports this error.
	for _, m := range h.others() {
		h.tasks.Go(func() { h.announce(m) })
	}
	if err := h.preserve(); err != nil {
		h.r.cfg.Logger.Error("cannot write the final snapshot; a request for a backup tries again", "error", err)
	}
}

// close stops the Halter's goroutines. If the node has halted, it waits until the final snapshot is
// written.
func (h *Halter) close() {
	h.tasks.Cancel()
	h.tasks.Wait()
	h.preserving.Lock()
	defer h.preserving.Unlock()
}

// announce tells member m that this node has halted, and retries until m answers.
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

// serveHalted serves peer.MethodHalted, with which another member reports that it has halted, by taking a snapshot
// in the background. This node may be the last node whose state matches the results that clients were given.
// Without a snapshot, this node would replay its log after a restart, and might then compute the same diverging
// results as the halted member.
func (h *Halter) serveHalted(_ context.Context, from string, _ struct{}) (struct{}, error) {
	h.r.cfg.Logger.Warn("a member has halted because its data differs: taking a snapshot", "member", from)
	h.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(h.tasks, h.r.cfg.Timeouts.Request)
		defer cancel()
		// A timeout is ignored, because a snapshot of an earlier state is better than no snapshot.
		_ = h.r.machine.Applied.Wait(ctx, h.r.raft.KnownCommit())
		if err := h.r.Snapshots.Take(h.tasks); err != nil && h.tasks.Err() == nil && h.Err() == nil {
			h.r.cfg.Logger.Error("cannot take the snapshot", "error", err)
		}
	})
	return struct{}{}, nil
}

// preserve writes the final snapshot, which holds the data of the halted node, unless that snapshot already exists.
// The node must have halted.
func (h *Halter) preserve() error {
	h.preserving.Lock()
	defer h.preserving.Unlock()
	r := h.r
	_ = r.stopRaft() // This call waits until raft no longer uses the state machine.

	halt := *r.storage.Halt()
	earlier, _ := r.storage.Applied.Position()
	halt.Index = max(halt.Index, r.machine.Applied.Index(), earlier, r.cfg.Divergence.Accept())
	if err := r.storage.SetHalt(halt); err != nil {
		return err
	}
	// The divergence may have been found while the log was replayed at startup. The replay then stopped short of
	// entries that the node had acknowledged before its restart. Apply those entries now, because the snapshot must
	// include them.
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

// backup calls preserve for a backup request, and converts a failure to an error for the client.
func (h *Halter) backup() error {
	if err := h.preserve(); err != nil {
		return fault.New(fault.NoLeader, "node %s has halted, and cannot write its final snapshot: %v", h.r.cfg.ID, err)
	}
	return nil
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

// HasHalted reports whether the replica stored in dir has halted. It works even if the replica's files are
// damaged.
func HasHalted(dir string) bool { return storage.HasHalt(dir) }
