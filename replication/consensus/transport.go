package consensus

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// maxPool is how many idle connections to a member raft keeps.
const maxPool = 4

// transport wraps raft's network transport, and changes its behavior in the following ways:
//
//   - Heartbeats go through raft's main loop like every other message. raft's fast path
//     could change the term while a leader writes entries.
//   - A peer that was down gets entries as soon as it is back, and so does a peer that had no room (backoff.go).
//   - A node takes no part in elections until a majority has confirmed that its boot number is current, which shows
//     that its data directory is not an old copy (see package identity).
//   - A node whose disk is full accepts only the first entries of a new leader, without which the node could not
//     serve reads after a restart.
//   - Entries that were applied and then compacted pass the consistency check of AppendEntries as if they were
//     still in the log. See also install.go.
//   - A follower that is slow to apply entries still stores entries and votes (applyqueue.go).
//   - Messages have a size that suits the link (catchup.go), and a snapshot that makes no progress is aborted.
type transport struct {
	*raft.NetworkTransport
	ctx       context.Context
	port      *peer.Port
	addresses *addresses
	followers *followers
	failpoint failpoint.Hook
	consumer  chan raft.RPC
	stall     time.Duration  // how long an incoming snapshot may make no progress
	wg        sync.WaitGroup // tracks the goroutines that handle snapshots

	snapshotTurn chan struct{}            // a semaphore that is held during receiveSnapshot
	installs     chan chan struct{}       // makes filterIncoming hold all messages until the given channel is closed
	incoming     atomic.Pointer[transfer] // the snapshot that is being installed, or nil

	offered atomic.Pointer[session.Position] // see Raft.OfferedSnapshot
	heard   atomic.Uint64                    // see Raft.LeaderMessages

	confirmed func() bool                        // see Config.Confirmed
	full      func() bool                        // see Config.DiskFull
	term      func() uint64                      // raft's current term
	applied   func() uint64                      // index of the last applied entry
	last      func() uint64                      // index of the last entry in the log
	read      func(index uint64) *raft.Log       // see Raft.readEntry
	compacted func(index uint64) bool            // see storage.Log.Compacted
	expect    func(*raft.InstallSnapshotRequest) // called before raft stores another node's snapshot
	// endCandidacy turns a candidate back into a follower. It is called before a TimeoutNow message is passed to
	// raft, because a candidate would ignore that message.
	endCandidacy    func()
	prepareSnapshot func(raft.ServerID)              // see Raft.prepareSnapshot
	prepareInstall  PrepareInstall                   // see Config.PrepareInstall
	reinstate       func()                           // see machine.Machine.Reinstate
	limitCommit     func(*raft.AppendEntriesRequest) // see applyQueue.limitCommit
	noteBacklog     func(*raft.AppendEntriesRequest) // see applyQueue.noteBacklog
}

// EncodePeer implements raft.Transport. Raft stores the result to remember which candidate it voted for.
// The result includes the id, so that another node that takes over the address in the same term does not
// inherit the vote.
func (t *transport) EncodePeer(id raft.ServerID, addr raft.ServerAddress) []byte {
	return []byte(string(id) + "=" + string(addr))
}

// DecodePeer implements raft.Transport.
func (t *transport) DecodePeer(b []byte) raft.ServerAddress {
	return raft.ServerAddress(b[bytes.LastIndexByte(b, '=')+1:])
}

// SetHeartbeatHandler implements raft.Transport. It ignores the handler, which disables raft's fast path for
// heartbeats, so that heartbeats go through the main loop like all other messages.
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.consumer }

// filterIncoming passes incoming messages on to raft, except those that this node must refuse. It runs
// until t.ctx ends.
func (t *transport) filterIncoming() {
	defer t.wg.Wait()
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			t.receive(rpc)
		case installed := <-t.installs:
			for _, rpc := range t.holdMessages(installed) {
				t.receive(rpc)
			}
		case <-t.ctx.Done():
			return
		}
	}
}

// receive refuses a message from the network, or passes it on.
func (t *transport) receive(rpc raft.RPC) {
	if !t.confirmed() && asksForVote(rpc.Command) {
		rpc.Respond(nil, ErrNotConfirmed)
		return
	}
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if hasPieces(req) && len(req.Entries) == 0 {
			rpc.Respond(&raft.AppendEntriesResponse{}, nil) // The leader asks whether this node joins pieces.
			return
		}
		if hasPieces(req) {
			joinEntries(req)
		}
	case *raft.TimeoutNowRequest:
		t.endCandidacy()
	case *raft.InstallSnapshotRequest:
		t.wg.Go(func() { t.receiveSnapshot(rpc, req) })
		return
	case *raft.RequestVoteRequest:
		// Clear the candidate's id, so that raft decides by comparing logs alone. Raft would otherwise refuse a new
		// voter that is not in the local configuration yet, although that voter may have the longest log.
		req.ID = nil
	}
	if err := t.failpoint.Try(failpoint.Point{Name: failpoint.BeforeReceive}); err != nil {
		rpc.Respond(nil, err)
		return
	}
	if needsRoom(rpc.Command) && t.full() {
		rpc.Respond(nil, errNoRoom)
		return
	}
	if !t.deliver(rpc) {
		rpc.Respond(nil, raft.ErrTransportShutdown)
	}
}

// deliver is like inject for a message from the network. It also takes note of the messages of a current leader.
func (t *transport) deliver(rpc raft.RPC) bool {
	args, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || args.Term < t.term() {
		return t.inject(t.ctx, rpc)
	}
	sent := *args
	if !t.inject(t.ctx, rpc) {
		return false
	}
	t.heard.Add(1)
	if args.LeaderCommitIndex < sent.LeaderCommitIndex {
		t.noteBacklog(repetition(sent))
	}
	return true
}

// asksForVote reports whether command asks this node to vote or to start an election.
func asksForVote(command any) bool {
	switch command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest, *raft.TimeoutNowRequest:
		return true
	}
	return false
}

// errNoRoom is the response to entries that arrive while the disk is full. The entries are refused before they
// reach the log store, because a failed write to the log ends the process.
var errNoRoom = errors.New("replication: no room for entries on this node's disk")

// MaxOpeningBytes is how much a node with a full disk accepts to get a new leader's first entry or a configuration.
const MaxOpeningBytes = 256 << 10

// needsRoom reports whether command carries entries that a node with a full disk must refuse. The first
// entries of a new leader are exempt: they are small enough for the preallocated log segment, and a
// restarted node cannot serve reads until they are committed.
func needsRoom(command any) bool {
	req, ok := command.(*raft.AppendEntriesRequest)
	if !ok || len(req.Entries) == 0 {
		return false
	}
	size := 0
	for _, l := range req.Entries {
		size += len(l.Data)
	}
	last := req.Entries[len(req.Entries)-1]
	opens := last.Type != raft.LogCommand || len(last.Data) > 0 && last.Data[0] == session.EntryOpening
	return !opens || size > MaxOpeningBytes
}

// inject passes a message to raft as if it had come from the network.
func (t *transport) inject(ctx context.Context, rpc raft.RPC) bool {
	if entries, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		clampCommit(entries)
		t.limitCommit(entries)
		t.skipApplied(entries)
	}
	select {
	case t.consumer <- rpc:
		return true
	case <-ctx.Done():
		return false
	}
}

// clampCommit limits the commit index in args to the last entry that the message covers. Later entries in
// the follower's log may be uncommitted leftovers from an earlier leader, but raft 1.7.3 would apply them.
// A new leader sends such a commit index if its first entry is committed while it prepares the message.
func clampCommit(args *raft.AppendEntriesRequest) {
	args.LeaderCommitIndex = min(args.LeaderCommitIndex, args.PrevLogEntry+uint64(len(args.Entries)))
}

// skipApplied handles a message whose PrevLogEntry this node has already applied and compacted. Raft 1.7.3 cannot
// find that entry, and would refuse the message and all later messages until the leader has a newer snapshot.
// skipApplied therefore removes the applied entries from args and disables the check of PrevLogEntry. That is safe
// because applied entries are committed, so every valid leader has the same entries.
func (t *transport) skipApplied(args *raft.AppendEntriesRequest) {
	applied := t.applied()
	if args.PrevLogEntry > applied || !t.compacted(args.PrevLogEntry) {
		return
	}
	args.Entries = args.Entries[min(applied-args.PrevLogEntry, uint64(len(args.Entries))):]
	args.PrevLogEntry, args.PrevLogTerm = 0, 0
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if isHeartbeat(args) {
		return t.NetworkTransport.AppendEntries(id, target, args, resp)
	}
	if t.followers.takePause(id, args.Term) && !task.Sleep(t.ctx, refusalPause) {
		return raft.ErrTransportShutdown
	}
	if err := t.waitReachable(id, target, args.Term); err != nil {
		return err
	}
	if slices.ContainsFunc(args.Entries, storage.IsPlaceholder) {
		return storage.ErrDamaged // The log store has already reported the damage.
	}
	newest := t.last()
	err := t.exchange(id, target, args, resp)
	switch {
	case err == nil && resp.Success:
		t.followers.answered(id, args.Term, args.PrevLogEntry+uint64(len(args.Entries)), args.LeaderCommitIndex, newest)
	case err == nil:
		t.followers.answered(id, args.Term, 0, 0, newest)
		t.prepareIfEmpty(id, args.Term, resp)
	case t.ctx.Err() == nil:
		t.followers.failed(id, args.Term, err)
		if err.Error() == errNoRoom.Error() && t.followers.refused(id, args.Term) {
			args.Entries = nil // See backoff.go.
			return t.NetworkTransport.AppendEntries(id, target, args, resp)
		}
	}
	return err
}

// InstallSnapshot implements raft.Transport.
func (t *transport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress,
	args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	end := t.followers.beginInstall(id, args.Term, args.LastLogIndex)
	err := t.probeForEmpty(id, target, args)
	if err == nil {
		err = t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
	}
	end(err == nil && resp.Success)
	if err == nil || errors.Is(err, errSuperseded) || t.ctx.Err() != nil {
		return err
	}
	t.followers.failed(id, args.Term, err)
	if !t.followers.refused(id, args.Term) {
		return err
	}
	*resp = raft.InstallSnapshotResponse{Term: args.Term, Success: true} // See backoff.go.
	return nil
}

// isHeartbeat reports whether a message is one of raft's heartbeats, which have only a term.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return len(args.Entries) == 0 && args.PrevLogEntry == 0 && args.LeaderCommitIndex == 0
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if !t.confirmed() {
		return ErrNotConfirmed
	}
	t.failpoint.Pass(failpoint.Point{Name: failpoint.VoteRequested, Term: args.Term, Peer: string(id)})
	err := pastDeadConnections(func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
	if err == nil && resp.Granted {
		t.failpoint.Pass(failpoint.Point{Name: failpoint.VoteGranted, Term: args.Term, Peer: string(id)})
	}
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if !t.confirmed() {
		return ErrNotConfirmed
	}
	return pastDeadConnections(func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
}
