package idempotency

import (
	"cmp"

	"github.com/tidwall/btree"
)

const (
	// accountOverhead is the memory of an account without its rows.
	accountOverhead = 512
	// largeOutcome is the size above which a result is worth giving up without its key.
	largeOutcome = 256
	// operationOutcome exceeds the size of the result of a put or a delete in a transaction.
	operationOutcome = 32
	// sizeStep is the precision with which the sizes of accounts are compared. So among many small
	// accounts the oldest row is evicted, and not a new one that is a few bytes larger.
	sizeStep = 4 << 10
)

// queueName names one of the queues that may have the rows of a principal.
type queueName uint8

const (
	sharedQueue queueName = iota // the keys of Table.shared
	keyQueue
	answerQueue
)

// account has the rows of one principal. Those with large outcomes have a queue of their own, so
// that they do not push out the small ones of other clients with the same principal.
type account struct {
	principal     string
	shared        bool // it has the rows whose principal is not known
	keys, answers queue
	// evictedUpTo is the time of the newest row that was removed from it; 0 = there is none.
	evictedUpTo int64

	// As the ledger knows the account.
	bytes  int
	oldest int64
}

// size returns the memory that the account takes at present; 0 = it is empty.
func (a *account) size() int {
	rows := a.keys.bytes + a.answers.bytes
	if rows == 0 || a.shared {
		return rows
	}
	return rows + accountOverhead
}

// queueFor returns the queue that a row belongs in.
func (a *account) queueFor(r *row) queueName {
	switch {
	case a.shared:
		return sharedQueue
	case len(r.outcome) > largeOutcome && !r.group:
		return answerQueue
	}
	return keyQueue
}

// push adds a row.
func (a *account) push(r *row) place {
	p := place{queue: a.queueFor(r)}
	chunkBytes := a.keys.bytes / 8 // so a small account wastes little
	if p.queue == answerQueue {
		chunkBytes = 0 // each has a chunk of its own size
	}
	p.chunk, p.at = a.queue(p.queue).push(r, chunkBytes)
	return p
}

func (a *account) queue(name queueName) *queue {
	if name == answerQueue {
		return &a.answers
	}
	return &a.keys
}

// larger returns the queue that takes more memory.
func (a *account) larger() *queue {
	if a.answers.bytes > a.keys.bytes {
		return &a.answers
	}
	return &a.keys
}

// older returns the queue that has the oldest row.
func (a *account) older() *queue {
	if a.answers.oldest() < a.keys.oldest() {
		return &a.answers
	}
	return &a.keys
}

// ledger orders the accounts that have rows, and sums their sizes.
type ledger struct {
	byAge  *btree.BTreeG[*account] // the one with the oldest row first
	bySize *btree.BTreeG[*account] // the largest first
	bytes  int
}

func newLedger() ledger {
	options := btree.Options{NoLocks: true}
	return ledger{byAge: btree.NewBTreeGOptions(isOlder, options), bySize: btree.NewBTreeGOptions(isLarger, options)}
}

func isOlder(a, b *account) bool {
	if a.oldest == b.oldest && a.shared != b.shared {
		return a.shared
	}
	return cmp.Or(cmp.Compare(a.oldest, b.oldest), cmp.Compare(a.principal, b.principal)) < 0
}

func isLarger(a, b *account) bool {
	if a.bytes/sizeStep == b.bytes/sizeStep {
		return isOlder(a, b)
	}
	return a.bytes > b.bytes
}

// update must be called after the rows of an account have changed.
func (l *ledger) update(a *account) {
	bytes, oldest := a.size(), min(a.keys.oldest(), a.answers.oldest())
	moves := oldest != a.oldest || bytes/sizeStep != a.bytes/sizeStep
	if moves && a.bytes > 0 {
		l.byAge.Delete(a)
		l.bySize.Delete(a)
	}
	enters := bytes > 0 && (moves || a.bytes == 0)
	l.bytes += bytes - a.bytes
	a.bytes, a.oldest = bytes, oldest
	if enters {
		l.byAge.Set(a)
		l.bySize.Set(a)
	}
}
