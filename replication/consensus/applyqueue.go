package consensus

import (
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/machine"
)

// Raft passes committed entries to the state machine through a queue of 128 batches. Each advance of the commit
// index adds one batch for every ReadEntries entries or part thereof. If the queue is full, raft's main loop blocks,
// and the node neither stores entries nor votes. A follower that replays a long statement would then stop a cluster
// that needs it for a majority. So a follower tells raft only of as many committed entries as fit into the queue.
// The leader repeats its commit index with every message, and after Timeouts.CommitRepeat at the latest.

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

	announced atomic.Uint64 // the highest commit index that a leader has sent
}

// limitCommit lowers the commit index in args to what fits into the queue.
func (q *applyQueue) limitCommit(args *raft.AppendEntriesRequest) {
	for old := q.announced.Load(); old < args.LeaderCommitIndex; old = q.announced.Load() {
		q.announced.CompareAndSwap(old, args.LeaderCommitIndex)
	}
	applied := q.machine.Applied.Index()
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

// KnownCommit returns the highest index that this node knows to be committed. On a follower, CommitIndex may be
// lower: it covers neither an installed snapshot nor the entries that do not fit into raft's queue yet.
func (r *Raft) KnownCommit() uint64 {
	return max(r.CommitIndex(), r.queue.announced.Load(), r.cfg.Machine.Applied.Index())
}
