package consensus

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Raft 1.7.3 installs every snapshot that a leader sends, which is correct only if the local log lacks the
// snapshot's last entry. Otherwise the state machine would lose entries that it has applied or is about to apply,
// and raft would forget the configurations in the rest of its log. A leader sends such a redundant snapshot when it
// has missed the follower's responses, for example while this node's disk was stalled.

// installStall is how long an incoming snapshot may make no progress before its sender is disconnected.
const installStall = 10 * time.Second

// install passes a snapshot from the leader to raft, or discards it if the log already has the snapshot's
// last entry. No other message from the network reaches raft until install returns, so that entry cannot
// arrive between the check and the restore.
func (t *transport) install(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	present := t.hasEntry(req)
	// If the snapshot's last entry is already applied, the first check may have missed the entry because it was
	// compacted while the check was waiting for raft. Check again in that case.
	if !present && req.LastLogIndex <= t.applied() {
		present = t.hasEntry(req)
	}
	content := newTransfer(rpc.Reader, req.Size)
	if present {
		stop := t.abortIfStalled(content, string(req.ID))
		t.wg.Go(func() {
			defer stop()
			// Drain the snapshot, so that the connection is positioned at the next message.
			_, err := io.Copy(io.Discard, content)
			rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: anonymous(), Term: req.Term, Success: err == nil}, err)
		})
		return
	}
	installing, installed := context.WithCancel(t.ctx)
	defer installed()
	t.wg.Go(func() { t.refuseWaiting(installing) })
	if req.Term >= t.term() { // Raft ignores the snapshot of a former leader.
		if err := t.prepareInstall(storage.DiskSize(req)); err != nil {
			// The leader reads no response until it has sent all bytes, so only ending the connection stops it.
			t.port.Disconnect(string(req.ID))
			t.wg.Go(func() { refuse(rpc) })
			return
		}
	}
	defer t.abortIfStalled(content, string(req.ID))()
	t.incoming.Store(content)
	defer t.incoming.Store(nil)
	t.expect(req)
	resp := t.call(t.ctx, req, content)
	rpc.Respond(resp.Response, resp.Error)
}

var errInstalling = errors.New("replication: this node is installing a snapshot")

// refuseWaiting periodically refuses the messages that queue up while a snapshot is being installed, until
// ctx ends. Each waiting message holds a connection even after its sender has given up, and the number of
// connections per peer is limited.
func (t *transport) refuseWaiting(ctx context.Context) {
	for task.Sleep(ctx, messageTimeout) {
		for waiting := true; waiting; {
			select {
			case rpc := <-t.NetworkTransport.Consumer():
				t.wg.Go(func() { refuse(rpc) })
			default:
				waiting = false
			}
		}
	}
}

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

// abortIfStalled disconnects the sending node if the snapshot transfer r makes no progress for
// installStall. It watches until stop is called. Raft reads a snapshot on its main loop without a deadline,
// so a leader that stops midway would block this node.
func (t *transport) abortIfStalled(r *transfer, from string) (stop func()) {
	stopped := make(chan struct{})
	t.wg.Go(func() {
		tick := time.NewTicker(t.stall)
		defer tick.Stop()
		for last := r.n.Load(); ; {
			select {
			case <-stopped:
				return
			case <-tick.C:
			}
			n := r.n.Load()
			if n == last && !r.done.Load() {
				t.port.Disconnect(from)
			}
			last = n
		}
	})
	return func() { close(stopped) }
}

// Installing reports whether a snapshot from the leader is being received or restored.
func (r *Raft) Installing() bool { return r.transport.incoming.Load() != nil }
