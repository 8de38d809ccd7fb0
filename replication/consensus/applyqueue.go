package consensus

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/machine"
)

// Raft passes committed entries to the state machine through a queue of 128 batches. Each advance of the commit
// index adds one batch for every ReadEntries entries or part thereof. If the queue is full, raft's main loop blocks,
// and the node neither stores entries nor votes. A follower that replays a long statement would then stop a cluster
// that needs it for a majority. So a follower tells raft only of as many committed entries as fit into the queue.
// It releases the other entries as the queue empties.

// These limits allow 32 small batches, 80 full batches and 10 remainders.
const (
	// shortQueue is the number of waiting entries up to which the commit index may advance in steps of any size.
	shortQueue = 32
	// longQueue is the largest number of waiting entries.
	longQueue = 80 * ReadEntries
	// longQueueStep is the smallest advance of the commit index while more than shortQueue entries are waiting.
	longQueueStep = longQueue / 10
)

// applyQueue keeps raft's queue of committed entries from filling up on a follower.
type applyQueue struct {
	machine   *machine.Machine
	committed func() uint64 // raft's commit index
	// logFull reports whether the log has outgrown its limit. Entries cannot be compacted before they are applied,
	// so the queue is then allowed to fill up and to stop the log's growth.
	logFull func() bool

	space         *space.Account
	appliedBefore uint64 // the last entry that is known to have been applied before this node started

	announced atomic.Uint64 // the highest commit index that a leader has sent

	backlog    atomic.Pointer[raft.AppendEntriesRequest] // the last argument of noteBacklog
	hasBacklog task.Signal
}

// limitCommit lowers the commit index in args to what fits into the queue and onto the disk.
func (q *applyQueue) limitCommit(args *raft.AppendEntriesRequest) {
	for old := q.announced.Load(); old < args.LeaderCommitIndex; old = q.announced.Load() {
		q.announced.CompareAndSwap(old, args.LeaderCommitIndex)
	}
	applied := q.machine.Applied.Index()
	if args.LeaderCommitIndex > applied+tailEntries {
		args.LeaderCommitIndex = min(args.LeaderCommitIndex, q.affordable(applied))
	}
	if args.LeaderCommitIndex <= applied+shortQueue {
		return
	}
	committed := q.committed()
	limit := min(args.LeaderCommitIndex, applied+longQueue)
	// Raft's no-op entries are never applied, so an idle machine has an empty queue whatever the indexes say.
	_, busy := q.machine.Busy()
	if busy && committed > applied+shortQueue && limit < committed+longQueueStep {
		limit = min(limit, committed)
	}
	if limit < args.LeaderCommitIndex && !q.logFull() {
		args.LeaderCommitIndex = limit
	}
}

// noteBacklog records that the commit index of a leader's message was lowered. repeat is an empty message
// with the original index.
func (q *applyQueue) noteBacklog(repeat *raft.AppendEntriesRequest) {
	q.backlog.Store(repeat)
	q.hasBacklog.Notify()
}

// repetition returns an empty message that follows args, and has the same commit index.
func repetition(args raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if n := len(args.Entries); n > 0 {
		args.PrevLogEntry, args.PrevLogTerm = args.Entries[n-1].Index, args.Entries[n-1].Term
	}
	args.Entries = nil
	return &args
}

// releaseBacklog repeats the leader's commit index to raft whenever the queue is empty, because an idle leader does so
// only after Timeouts.CommitRepeat. It returns once raft accepts no further entries.
func (r *Raft) releaseBacklog(ctx context.Context) {
	for committed := r.CommitIndex(); r.cfg.Machine.Applied.Wait(ctx, committed) == nil; committed = r.CommitIndex() {
		repeat := *r.queue.backlog.Load()
		if repeat.LeaderCommitIndex <= committed {
			return
		}
		r.transport.call(ctx, &repeat, nil)
		if r.CommitIndex() == committed {
			return
		}
	}
}

// A small entry can write megabytes, so a follower with a backlog could fill its disk with entries that it has already
// stored. It would then stop, and stop again after each restart.
const (
	// entrySpace is the disk space that is assumed for each entry in raft's queue.
	entrySpace = 8 << 20
	// tailEntries is the backlog that a follower applies even on a full disk, so that it can serve reads after a start.
	tailEntries = 8
)

// affordable returns the last entry that the disk certainly has room to apply.
func (q *applyQueue) affordable(applied uint64) uint64 {
	if _, busy := q.machine.Busy(); !busy {
		applied = max(applied, q.committed()) // The difference consists of raft's no-op entries.
	}
	q.space.Refresh()
	entries := max(q.space.Headroom()+entrySpace, 0) / entrySpace
	return max(applied+uint64(entries), q.appliedBefore)
}

// KnownCommit returns the highest index that this node knows to be committed. On a follower, CommitIndex may be
// lower: it covers neither an installed snapshot nor the entries that do not fit into raft's queue yet.
func (r *Raft) KnownCommit() uint64 {
	return max(r.CommitIndex(), r.queue.announced.Load(), r.cfg.Machine.Applied.Index())
}
