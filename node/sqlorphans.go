package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
)

// An orphan is a request that waits in the queue to take the SQL write lock for a transaction, although no node waits
// for its result. It would hold the lock for a whole idle timeout, so the leader withdraws it. The leader cannot tell
// a dead node from a slow one. A node that sees its request withdrawn proposes it again, but at the end of the queue,
// so the leader spares a silent member's requests for as long as no second orphan can get the lock.

// The leader finds an orphan within two periods and one timeout. That sum must stay below a second, because orphans may
// delay other writers by one idle timeout and 2 s, and the draft window takes up to one of these seconds.
const (
	// orphanPeriod is the pause between two looks at the queue.
	orphanPeriod = 200 * time.Millisecond
	// claimTimeout is how long a member on a local network has to claim its requests.
	claimTimeout = 500 * time.Millisecond
)

// maxSilence is how long the requests of a silent member keep their places, unless its transactions time out.
const maxSilence = 3 * time.Second

// maxWithdrawals limits the concurrent withdrawals, so that they leave room for the writes of clients.
const maxWithdrawals = 1024

// watchOrphans withdraws orphans while this node is the leader. It asks the members only if a request has waited for a
// whole period, so a queue that keeps moving causes no messages.
func (q *sqlQueue) watchOrphans(ctx context.Context) {
	var previous []uint64 // the waiting requests at the last look, sorted
	suspects := suspects{maxSilence: q.maxSilence}
	waitedBefore := func(waiter uint64) bool {
		_, found := slices.BinarySearch(previous, waiter)
		return found
	}
	q.contended.Serve(ctx, orphanPeriod, func(ctx context.Context) {
		if !q.replica.Status().Leads || usedFormat(q.store) < record.FormatClaims {
			return
		}
		c := q.store.SQLContention(ctx)
		poll := claimPoll{Contention: c}
		if slices.ContainsFunc(c.Waiting, waitedBefore) {
			// A node expects a result before it proposes the request. It therefore claims each of these requests for as
			// long as its client waits.
			poll.began = q.store.Now()
			poll.unclaimed, poll.silent = q.replica.Unawaited(ctx, slices.Concat(c.Holder, c.Waiting), q.claimTimeout)
			poll.ended = q.store.Now()
		}
		q.withdraw(ctx, suspects.orphans(&poll))
		previous = slices.Sorted(slices.Values(c.Waiting))
		if len(previous) > 0 {
			q.contended.Notify()
		}
	})
}

// claimPoll is the outcome of one look at the queue.
type claimPoll struct {
	sqltx.Contention
	unclaimed    []uint64 // the elements of Holder and Waiting that no member has claimed
	silent       bool     // true if a member has not answered in time
	began, ended int64    // the store's times before and after the members were asked
}

// holderStalls reports whether the lock's holder may belong to a dead node, and could time out before the next poll has
// ended. An unknown holder counts as unclaimed.
func (p *claimPoll) holderStalls() bool {
	claimed := func(waiter uint64) bool { return !slices.Contains(p.unclaimed, waiter) }
	nextEnd := p.ended + (p.ended - p.began) + 2*orphanPeriod.Milliseconds()
	return p.HolderDue != 0 && p.HolderDue <= nextEnd && !slices.ContainsFunc(p.Holder, claimed)
}

// suspects tracks the waiting requests that may belong to a silent member.
type suspects struct {
	maxSilence time.Duration
	since      map[uint64]int64 // the store's time since which each waiter has been unclaimed
}

// orphans returns the requests to withdraw after p, and remembers the other unclaimed ones.
func (s *suspects) orphans(p *claimPoll) (orphans []uint64) {
	previous := s.since
	s.since = map[uint64]int64{}
	// A transaction with a brief timeout can take the lock and lose it between two looks.
	timedOut := slices.ContainsFunc(p.TimedOut, func(waiter uint64) bool {
		_, suspected := previous[waiter]
		return suspected
	})
	urgent := !p.silent || timedOut || p.holderStalls()
	for _, waiter := range p.unclaimed {
		since, suspected := previous[waiter]
		if !suspected {
			since = p.began
		}
		switch {
		case slices.Contains(p.Holder, waiter):
		case urgent || p.ended-since >= s.maxSilence.Milliseconds():
			orphans = append(orphans, waiter)
		default:
			s.since[waiter] = since
		}
	}
	return orphans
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
