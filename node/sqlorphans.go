package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// An orphan is a request that waits in the queue to take the SQL write lock for a transaction, although no node waits
// for its result. It would hold the lock for a whole idle timeout, so the leader withdraws it. The leader cannot tell
// a dead node from a slow one, and need not: a node that sees its request withdrawn proposes it again.

// An orphan is withdrawn within two periods and one timeout. That sum must stay below a second, because orphans may
// delay other writers by one idle timeout and 2 s, and the draft window takes up to one of these seconds.
const (
	// orphanPeriod is the pause between two looks at the queue.
	orphanPeriod = 200 * time.Millisecond
	// claimTimeout is how long a member on a local network has to claim its requests.
	claimTimeout = 500 * time.Millisecond
)

// maxWithdrawals limits the concurrent withdrawals, so that they leave room for the writes of clients.
const maxWithdrawals = 1024

// watchOrphans withdraws orphans while this node is the leader. It asks the members only if a request has waited for a
// whole period, so a queue that keeps moving causes no messages.
func (q *sqlQueue) watchOrphans(ctx context.Context) {
	var previous []uint64 // the contenders at the last look, sorted
	waitedBefore := func(waiter uint64) bool {
		_, found := slices.BinarySearch(previous, waiter)
		return found
	}
	q.contended.Serve(ctx, orphanPeriod, func(ctx context.Context) {
		if !q.replica.Status().Leads || usedFormat(q.store) < record.FormatClaims {
			return
		}
		// A node expects a result before it proposes the request. It therefore claims each of these contenders for as
		// long as its client waits.
		contenders := q.store.SQLContenders(ctx)
		if slices.ContainsFunc(contenders, waitedBefore) {
			q.withdraw(ctx, q.replica.Unawaited(ctx, contenders, q.claimTimeout))
		}
		slices.Sort(contenders)
		previous = contenders
		if len(contenders) > 0 {
			q.contended.Notify()
		}
	})
}

// withdraw removes the given waiters from the queue. If a withdrawal fails, the next look finds its waiter again.
func (q *sqlQueue) withdraw(ctx context.Context, orphans []uint64) {
	if len(orphans) == 0 {
		return
	}
	q.log.Info("withdrawing SQL transactions that wait for the write lock, because no member waits for them",
		"requests", len(orphans))
	ctx, cancel := q.replica.WithTimeout(ctx, advanceTimeout)
	defer cancel()
	for batch := range slices.Chunk(orphans, maxWithdrawals) {
		var proposals sync.WaitGroup
		for _, waiter := range batch {
			proposals.Go(func() { q.advance(ctx, &record.SQLAdvance{Withdraw: waiter}) })
		}
		proposals.Wait()
	}
}
