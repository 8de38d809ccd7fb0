package idempotency

import (
	"cmp"

	"github.com/kissvdb/kissvdb/fsm/tree"
)

const (
	// accountOverhead is the memory, in bytes, that the table needs for each principal in addition to the
	// principal's rows.
	accountOverhead = 512
	// largeOutcome is the size in bytes above which a result may be evicted while its key is kept.
	largeOutcome = 256
	// operationOutcome is an upper bound on the encoded size of the result of one put or delete in a
	// transaction.
	operationOutcome = 32
	// sizeStep is the granularity at which eviction compares the memory use of principals. Principals with
	// nearly equal use count as tied, and the tie goes against the principal with the oldest row. An exact
	// comparison would evict a recent row just because its principal uses a few bytes more.
	sizeStep = 4 << 10
)

// queueName identifies one of the queues that can hold a principal's rows.
type queueName uint8

const (
	sharedQueue queueName = iota // the only queue of the account Table.shared
	keyQueue
	answerQueue
)

// account holds the stored results (rows) of one principal, in two queues: a.answers for rows with large
// results, and a.keys for all other rows. The separation keeps large results from evicting the small
// results of other clients with the same principal.
type account struct {
	principal     string
	shared        bool // whether this is Table.shared, which holds the rows without a known principal
	keys, answers queue
	// evictedUpTo is the time of the newest row that was evicted from the account, or zero if none was
	// evicted.
	evictedUpTo int64

	// bytes and oldest are the account's size and the time of its oldest row, as of the last ledger.update.
	// The ledger sorts by them.
	bytes  int
	oldest int64
}

// size returns the current memory use of the account in bytes, or 0 if it has no rows.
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

// push adds r to the account, and returns its location.
func (a *account) push(r *row) place {
	p := place{queue: a.queueFor(r)}
	chunkBytes := a.keys.bytes / 8 // Chunks grow with the account, so that a small account wastes little memory.
	if p.queue == answerQueue {
		chunkBytes = 0 // Each large result gets a chunk of its own size.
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
	byAge  tree.Set[*account] // the accounts ordered by their oldest row, oldest first
	bySize tree.Set[*account] // the accounts ordered by size, largest first
	bytes  int
}

func newLedger() ledger {
	return ledger{byAge: tree.NewSet(isOlder), bySize: tree.NewSet(isLarger)}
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
