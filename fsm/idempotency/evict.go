package idempotency

import "github.com/kissvdb/kissvdb/fsm/record"

// The work of one call, in rows, so that no write is slow after a long pause or a lower bound.
const (
	maxExpired = 1024
	maxTrimmed = 4096
)

// Expire removes rows that are too old at the store's time now. It is called before each entry.
func (t *Table) Expire(now int64) {
	for range maxExpired {
		a, ok := t.ledger.byAge.Min()
		if !ok || t.expiry(a) > now {
			return
		}
		t.forget(a, a.older())
	}
}

// expiry returns when the oldest row of an account is too old.
func (t *Table) expiry(a *account) int64 { return a.oldest + t.limits.window + t.limits.slack + 1 }

// SetBounds applies the bounds of the table that are set in b. Trim enforces them.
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

// Trim evicts rows while the table is above its bounds. It is called after each entry, and reports
// whether it has left some of that for the next call.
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

// victim returns the largest account with a row that may be evicted at now, and the queue of that
// row; nil = there is none. Larger accounts are spared because their rows are too young. Nobody else
// pays for that: they count as no larger than the victim.
func (t *Table) victim(now int64) (a *account, q *queue, spared int) {
	rest := t.ledger.bytes // without the spared accounts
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

// expendable returns the queue of an account whose oldest row may be evicted at now, or nil. Keys
// never make room for answers.
func (t *Table) expendable(a *account, now int64) *queue {
	retried := now - t.limits.retry // since then, clients may still retry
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

// evict removes the oldest row of a queue of a. The key of a large answer stays, as a new row
// without an outcome, so that its record is not applied again.
func (t *Table) evict(a *account, q *queue, now int64) {
	if q == &a.keys {
		t.forget(a, q)
		return
	}
	r := q.pop()
	t.index.remove(r.key)
	t.store(a, &row{key: r.key, sum: r.sum, time: now})
}

// forget removes the oldest row of a queue of a, with its key.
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
