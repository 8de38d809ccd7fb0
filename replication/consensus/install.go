package consensus

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Raft 1.7.3 installs every snapshot that a leader sends, which is correct only if the local log lacks the
// snapshot's last entry. Otherwise the state machine would lose entries that it has applied or is about to apply,
// and raft would forget the configurations in the rest of its log. A leader sends such a redundant snapshot when it
// has missed the follower's responses, for example while this node's disk was stalled.

const (
	// installStall is how long an incoming snapshot may make no progress before its sender is disconnected.
	installStall = 15 * time.Second
	// contestedStall replaces installStall once another node than the sender waits for this node's vote.
	contestedStall = 2 * time.Second
	// installPoll is the interval at which the progress and the term of an incoming snapshot are checked.
	installPoll = 100 * time.Millisecond
)

// receiveSnapshot handles a snapshot from the leader. It runs on its own goroutine, so that this node answers
// heartbeats and votes while it makes room. Snapshots are handled one at a time.
func (t *transport) receiveSnapshot(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	t.snapshotTurn <- struct{}{}
	defer func() { <-t.snapshotTurn }()
	defer t.reinstate()
	if err := t.makeRoom(req); err != nil {
		// The leader reads no response until it has sent all bytes, so only ending the connection stops it.
		t.port.Disconnect(string(req.ID))
		t.wg.Go(func() { refuse(rpc) })
		return
	}
	installed := make(chan struct{})
	defer close(installed)
	select {
	case t.installs <- installed:
		t.install(rpc, req)
	case <-t.ctx.Done():
		rpc.Respond(nil, raft.ErrTransportShutdown)
	}
}

// makeRoom calls Config.PrepareInstall if raft would install the snapshot. It gives up when the sender's term ends.
func (t *transport) makeRoom(req *raft.InstallSnapshotRequest) error {
	if req.Term < t.term() || t.isRedundant(req) {
		return nil
	}
	t.offered.Store(&session.Position{Index: req.LastLogIndex, Term: req.LastLogTerm})
	ctx, cancel := context.WithCancel(t.ctx)
	defer cancel()
	t.wg.Go(func() {
		defer cancel()
		for t.term() <= req.Term && task.Sleep(ctx, installPoll) {
		}
	})
	sender := peer.Member{ID: string(req.ID), Address: string(t.DecodePeer(req.Addr))}
	return t.prepareInstall(ctx, sender, storage.DiskSize(req))
}

// install passes a snapshot from the leader to raft, or discards it if the log already has the snapshot's
// last entry. No other message from the network may reach raft until install returns, so that this entry cannot
// arrive between the check and the restore.
func (t *transport) install(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	content := newTransfer(rpc.Reader, string(req.ID), req.Size)
	redundant := t.isRedundant(req)
	stop := t.abortIfStalled(content)
	if redundant {
		t.wg.Go(func() {
			defer stop()
			// Drain the snapshot, so that the connection is positioned at the next message.
			_, err := io.Copy(io.Discard, content)
			rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: anonymous(), Term: req.Term, Success: err == nil}, err)
		})
		return
	}
	defer stop()
	t.incoming.Store(content)
	defer t.incoming.Store(nil)
	t.expect(req)
	resp := t.call(t.ctx, req, content)
	t.reinstate() // The entries that follow the response may have to wait again.
	rpc.Respond(resp.Response, resp.Error)
}

// isRedundant reports whether the snapshot in req holds nothing that this node lacks.
func (t *transport) isRedundant(req *raft.InstallSnapshotRequest) bool {
	present := t.hasEntry(req)
	// If the snapshot's last entry is already applied, the first check may have missed the entry because it was
	// compacted while the check was waiting for raft. Check again in that case.
	return present || req.LastLogIndex <= t.applied() && t.hasEntry(req)
}

var errInstalling = errors.New("replication: this node is installing a snapshot")

// holdMessages collects the incoming messages until installed is closed, and returns those that are still unanswered.
// It periodically refuses them, because each message holds a connection even after its sender has given up, and the
// number of connections per peer is limited.
func (t *transport) holdMessages(installed <-chan struct{}) (held []raft.RPC) {
	tick := time.NewTicker(messageTimeout)
	defer tick.Stop()
	for {
		select {
		case <-installed:
			return held
		case rpc := <-t.NetworkTransport.Consumer():
			held = append(held, rpc)
			if content := t.incoming.Load(); content != nil && asksForVote(rpc.Command) && senderOf(rpc) != content.from {
				content.contested.Store(true)
			}
		case <-tick.C:
			for _, rpc := range held {
				t.wg.Go(func() { refuse(rpc) })
			}
			held = nil
		}
	}
}

// senderOf returns the id of the node that has sent rpc.
func senderOf(rpc raft.RPC) string { return string(rpc.Command.(raft.WithRPCHeader).GetRPCHeader().ID) }

// refuse answers rpc with errInstalling. If rpc carries a snapshot, the snapshot's bytes are discarded first,
// because raft would otherwise try to decode them as the next message on the connection.
func refuse(rpc raft.RPC) {
	if rpc.Reader != nil {
		_, _ = io.Copy(io.Discard, rpc.Reader) // An error means that the connection has already ended.
	}
	rpc.Respond(nil, errInstalling)
}

// hasEntry reports whether this node has the last entry of the snapshot in req. To find out, it passes raft an
// empty AppendEntries message in the term of req. That message succeeds only if this node has the entry, and then
// commits the log up to the entry. Raft handles the message on its main loop, so the answer reflects all earlier
// messages.
func (t *transport) hasEntry(req *raft.InstallSnapshotRequest) bool {
	resp := t.call(t.ctx, &raft.AppendEntriesRequest{
		RPCHeader: req.RPCHeader, Term: req.Term,
		PrevLogEntry: req.LastLogIndex, PrevLogTerm: req.LastLogTerm, LeaderCommitIndex: req.LastLogIndex,
	}, nil)
	answer, ok := resp.Response.(*raft.AppendEntriesResponse)
	return ok && answer.Success
}

// call passes command to the local raft instance as if a peer had sent it, and returns raft's response. content
// holds the bytes of a snapshot, and is nil for other commands. ctx limits only the wait until raft accepts the
// command.
func (t *transport) call(ctx context.Context, command any, content io.Reader) raft.RPCResponse {
	answer := make(chan raft.RPCResponse, 1)
	if t.inject(ctx, raft.RPC{Command: command, Reader: content, RespChan: answer}) {
		select {
		case resp := <-answer:
			return resp
		case <-t.ctx.Done():
		}
	}
	return raft.RPCResponse{Error: raft.ErrTransportShutdown}
}

// abortIfStalled disconnects the sender of r if it sends nothing for too long. It watches until stop is called. Raft
// reads a snapshot on its main loop without a deadline, so a leader that stops midway would keep this node from voting.
func (t *transport) abortIfStalled(r *transfer) (stop func()) {
	ctx, stop := context.WithCancel(t.ctx)
	t.wg.Go(func() {
		var silence time.Duration
		for last := r.n.Load(); task.Sleep(ctx, installPoll); {
			silence += installPoll
			if n := r.n.Load(); n != last || !r.waiting.Load() {
				last, silence = n, 0
				r.contested.Store(false) // A candidate that still needs the vote asks again.
			}
			if silence >= t.stall || silence >= contestedStall && r.contested.Load() {
				t.port.Disconnect(r.from)
				return
			}
		}
	})
	return stop
}

// OfferedSnapshot returns the last entry of the latest snapshot for which Config.PrepareInstall was called, or zero.
// That entry is committed, whether or not the snapshot has been accepted.
func (r *Raft) OfferedSnapshot() session.Position {
	if last := r.transport.offered.Load(); last != nil {
		return *last
	}
	return session.Position{}
}

// SupersedeByOffer makes the state machine give up the entries that the offered snapshot replaces, although that
// snapshot has not arrived yet. It must be called only during Config.PrepareInstall.
func (r *Raft) SupersedeByOffer() { r.cfg.Machine.Supersede(r.OfferedSnapshot().Index) }

// supersedingSnapshots wraps the snapshot store for raft. It tells the state machine about a snapshot from the leader
// as soon as that is durable, because raft queues the restore behind the entries that are not applied yet.
type supersedingSnapshots struct {
	raft.SnapshotStore
	r *Raft
}

// Create implements raft.SnapshotStore.
func (s supersedingSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, t)
	machine := s.r.cfg.Machine
	// This node may write a snapshot of its own meanwhile, which ends at an applied entry.
	if err != nil || !s.r.Installing() || index <= machine.Applied.Index() {
		return sink, err
	}
	return supersedingSink{SnapshotSink: sink, durable: func() { machine.Supersede(index) }}, nil
}

// supersedingSink receives a snapshot from the leader.
type supersedingSink struct {
	raft.SnapshotSink
	durable func()
}

// Close implements raft.SnapshotSink.
func (k supersedingSink) Close() error {
	if err := k.SnapshotSink.Close(); err != nil {
		return err
	}
	k.durable()
	return nil
}

// Installing reports whether a snapshot from the leader is being received or restored.
func (r *Raft) Installing() bool { return r.transport.incoming.Load() != nil }
