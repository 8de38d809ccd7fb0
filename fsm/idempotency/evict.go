package idempotency

import "github.com/kissvdb/kissvdb/fsm/record"

// These constants limit how many rows one call of Expire or Trim processes, so that no write is slow after
// a long idle period or after the memory limit was lowered.
const (
	maxExpired = 1024
	maxTrimmed = 4096
)

// Expire removes the rows that have expired, given the store's current time. It is called before each
// entry.
func (t *Table) Expire(now int64) {
	for range maxExpired {
		a, ok := t.ledger.byAge.Min()
		if !ok || t.expiry(a) > now {
			return
		}
		t.forget(a, a.older())
	}
}

// expiry returns the store's time at which the oldest row of the account expires.
func (t *Table) expiry(a *account) int64 { return a.oldest + t.limits.window + t.limits.slack + 1 }

// SetBounds sets the table's memory limits from the nonzero fields of b. Trim enforces the limits.
func (t *Table) SetBounds(b *record.Bounds) {
	t.bounds.keys = t.nextBound(t.bounds.keys, b.Keys)
	t.bounds.answers = t.nextBound(t.bounds.answers, b.Answers)
}

func (t *Table) nextBound(current int, wanted uint64) int {
	switch {
	case wanted != 0:
		return int(min(wanted, uint64(t.limits.bytes)))
	case current != 0:
		return current
	}
	return t.limits.bytes
}

// Trim evicts rows while the table exceeds its memory limits. It is called after each entry and does a
// bounded amount of work. It reports whether it has left work for the next call.
func (t *Table) Trim(now int64) (more bool) {
	for work := 0; t.bounds.set() && t.ledger.bytes > t.bounds.keys; {
		if work >= maxTrimmed {
			return true
		}
		a, q, spared := t.victim(now)
		if a == nil {
			break
		}
		t.evict(a, q, now)
		work += 1 + spared
	}
	return false
}

// victim returns the largest account that has an evictable row at the given time, and the queue of that
// row. It returns nil if nothing should be evicted. The table must exceed its limit.
//
// A larger account is skipped if its rows are too recent to evict, and the third result counts the skipped
// accounts. A small account should not lose rows just because a skipped account fills the table. So when
// victim decides whether the table is too large, it counts each skipped account as no larger than the
// account under consideration.
func (t *Table) victim(now int64) (a *account, q *queue, spared int) {
	// The largest account is usually the victim, and unlike a scan, Min allocates no memory.
	if largest, ok := t.ledger.bySize.Min(); ok {
		if q := t.expendable(largest, now); q != nil {
			return largest, q, 0
		}
	}
	return t.scanForVictim(now)
}

func (t *Table) scanForVictim(now int64) (a *account, q *queue, spared int) {
	rest := t.ledger.bytes // the size of the table without the accounts skipped so far
	t.ledger.bySize.Scan(func(candidate *account) bool {
		if rest+spared*candidate.bytes <= t.bounds.keys {
			return false
		}
		if q = t.expendable(candidate, now); q != nil {
			a = candidate
			return false
		}
		rest -= candidate.bytes
		spared++
		return spared < maxTrimmed
	})
	return a, q, spared
}

// expendable returns a queue of the account whose oldest row is allowed to be evicted at the given time, or
// nil if there is none. If large results take most of the account's memory, rows with small results are not
// evicted.
func (t *Table) expendable(a *account, now int64) *queue {
	retried := now - t.limits.retry // Clients may still retry requests that were made after this time.
	switch larger := a.larger(); {
	case larger.oldest() < retried:
		return larger
	case larger == &a.answers && t.ledger.bytes > t.bounds.answers:
		return larger
	case a.answers.oldest() < retried:
		return &a.answers
	}
	return nil
}

// makeRoom evicts the oldest rows of the largest account while the table is full.
func (t *Table) makeRoom(now int64) {
	for t.ledger.bytes > t.limits.bytes {
		a, _ := t.ledger.bySize.Min()
		t.evict(a, a.larger(), now)
	}
}

// evict removes the oldest row of q, a queue of the account a. If the row has a large result, its key is
// stored again without the result, so that a retry is not applied a second time.
func (t *Table) evict(a *account, q *queue, now int64) {
	if q == &a.keys {
		t.forget(a, q)
		return
	}
	r := q.pop()
	t.index.remove(r.key)
	t.store(a, &row{key: r.key, sum: r.sum, time: now})
}

// forget removes the oldest row of q, which must belong to the given account. Unlike evict, it never keeps
// the row's key.
func (t *Table) forget(a *account, q *queue) {
	r := q.pop()
	t.index.remove(r.key)
	t.ledger.update(a)
	a.evictedUpTo = max(a.evictedUpTo, r.time)
	if a.bytes == 0 && !a.shared {
		t.accounts.Delete(a.principal)
		t.shared.evictedUpTo = max(t.shared.evictedUpTo, a.evictedUpTo)
	}
}
