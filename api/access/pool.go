package access

import (
	"context"
	"runtime"

	"golang.org/x/sync/semaphore"
)

// Pool is a kind of work of which one bearer may do only so much at a time. Each bearer has its own, so
// it never waits for another one.
type Pool int

// The pools.
const (
	Scans       Pool = iota // of requests that search the data
	StreamScans             // of live views that do
	Queries                 // SQL queries, until their client has read the rows
	LargeBodies             // request bodies that take from the node's memory for them
	Patches                 // writes that may store one large item
	BulkWrites              // writes that may store or examine many

	// The filters of streams, by how long they take, so that a quick one never waits for a slow one.
	QuickFilters
	MediumFilters
	SlowFilters
)

// size returns how many turns a bearer may have at a time.
func (p Pool) size() int64 {
	switch p {
	case LargeBodies:
		return 1
	case BulkWrites:
		return 2
	case Queries, Patches:
		return 8
	}
	return int64(max(runtime.GOMAXPROCS(0)/2, 1)) // the others use a core each
}

type poolID struct {
	account accountID
	pool    Pool
}

// queue is the pool of a bearer, while that uses it.
type queue struct {
	turns *semaphore.Weighted
	users int // that have a turn or wait for one; guarded by Limiter.mu
}

// Enter waits for a turn in the bearer's pool; leave ends it. Turns are given in the order of the
// calls. The error is that of ctx. The token may be nil.
func (l *Limiter) Enter(ctx context.Context, t *Token, p Pool) (leave func(), err error) {
	id := poolID{accountID(t.Bearer()), p}
	q := l.joinQueue(id)
	if err := q.turns.Acquire(ctx, 1); err != nil {
		l.leaveQueue(id, q)
		return nil, err
	}
	return func() {
		q.turns.Release(1)
		l.leaveQueue(id, q)
	}, nil
}

func (l *Limiter) joinQueue(id poolID) *queue {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queues[id]
	if q == nil {
		q = &queue{turns: semaphore.NewWeighted(id.pool.size())}
		l.queues[id] = q
	}
	q.users++
	return q
}

func (l *Limiter) leaveQueue(id poolID, q *queue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q.users--
	if q.users == 0 {
		delete(l.queues, id)
	}
}

// OpenStream counts an event stream until closed is called. ok is false, and nothing is counted, if the
// bearer has as many as its rate allows. The token may be nil.
func (l *Limiter) OpenStream(t *Token) (closed func(), ok bool) {
	if t == nil {
		return func() {}, true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if t.Rate.Streams != 0 && l.streams[t.account] >= t.Rate.Streams {
		return nil, false
	}
	l.streams[t.account]++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.streams[t.account]--
		if l.streams[t.account] == 0 {
			delete(l.streams, t.account)
		}
	}, true
}
