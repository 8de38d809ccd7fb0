package sqltx

import "slices"

// These constants limit what a node remembers about past holders of the write lock. They do not affect any result.
const (
	maxGranted  = 1024
	maxTimedOut = 64
)

// Contention describes the requests by which client transactions take the write lock. It identifies them by their
// waiters, so that the leader can ask the members to claim them; see Waiters.Claims.
type Contention struct {
	// Waiting holds the requests in the queue, in its order.
	Waiting []uint64
	// Holder holds the request that has given the lock to its holder. It is empty if this node has not applied that
	// request, or if no client's transaction holds the lock.
	Holder []uint64
	// HolderDue is the store's time at which the holder times out if it stays idle. It is zero if no client's transaction
	// holds the lock.
	HolderDue int64
	// TimedOut holds the requests of the last holders that have timed out.
	TimedOut []uint64
}

// Contention returns the current Contention. It must be called between entries.
func (s *Scheduler) Contention() Contention {
	c := Contention{TimedOut: slices.Clone(s.timedOut)}
	for _, r := range s.queue.waiting {
		if !r.execs {
			c.Waiting = append(c.Waiting, r.waiters...)
		}
	}
	if t := s.Table.holder; t != nil && t.request == nil {
		c.Holder = slices.Clone(t.lockedBy)
		c.HolderDue = min(t.active+t.timeoutMS+t.draftWindowMS(), t.began+t.lifetimeMS())
	}
	return c
}

// noteGrant records that r has taken the write lock, if the lock has a holder other than previous.
func (s *Scheduler) noteGrant(r *request, previous *transaction) {
	if t := s.Table.holder; t != nil && t != previous {
		t.lockedBy = r.waiters
		s.Waiters.noteGrant(r.waiters)
	}
}

// noteTimeout records that the leader has ended t because of a time limit.
func (s *Scheduler) noteTimeout(t *transaction) {
	s.timedOut = appendRecent(s.timedOut, maxTimedOut, t.lockedBy...)
}

// appendRecent appends waiters to recent, and returns at most the last limit elements.
func appendRecent(recent []uint64, limit int, waiters ...uint64) []uint64 {
	recent = append(recent, waiters...)
	return recent[max(len(recent)-limit, 0):]
}
