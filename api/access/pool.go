package access

import (
	"context"

	"golang.org/x/sync/semaphore"

	"github.com/kissvdb/kissvdb/internal/resources"
)

// Pool identifies a kind of work whose concurrency is limited for each bearer of a token. A "turn" is one
// of the concurrency slots of a pool. Each bearer has its own pools, so bearers do not wait for each other.
// The exception is CatchUps, which also has a limit that all bearers share.
type Pool int

// These are the kinds of work that have a concurrency limit.
const (
	// Scans is the pool for requests that search the data.
	Scans Pool = iota
	// StreamScans is the pool for event streams that search the stored data, as a live view does to build
	// its snapshot.
	StreamScans
	// Queries is the pool for SQL queries. A query keeps its concurrency slot until the client has read the
	// rows.
	Queries
	// LargeBodies is the pool for requests whose bodies take much of the node's memory budget.
	LargeBodies
	// Patches is the pool for partial updates of a document or a vector. Even a small request of this kind
	// can rewrite a large item.
	Patches
	// BulkWrites is the pool for writes that may store or examine many items.
	BulkWrites
	// UpdatesByID is the pool for updates whose filter names one document. They renew claims, so they must not
	// wait behind bulk writes, which in turn may wait for their admission.
	UpdatesByID
	// Calls is the pool for the SQL writes of a bearer who may only call the statements of its token. They can wait
	// for the SQL write lock, so they must not share a pool with other writes.
	Calls

	// QuickFilters, MediumFilters and SlowFilters are the pools for evaluating the filters of event
	// streams. They are separate so that a quick filter never waits for a slow filter.
	QuickFilters
	MediumFilters
	SlowFilters

	// CatchUps is the pool for event streams that read and filter a batch of events while they are far behind. It
	// is separate so that they do not delay the streams that are up to date.
	CatchUps
	// allCatchUps is the one pool that all bearers share; see Limiter.Enter.
	allCatchUps
)

// size returns how many operations one bearer may run concurrently in the pool.
func (p Pool) size() int64 {
	switch p {
	case LargeBodies:
		return 1
	case BulkWrites, UpdatesByID, Calls:
		return 2
	case Queries, Patches:
		return 8
	case QuickFilters, CatchUps, allCatchUps:
		// These turns are short, and ordinary streams depend on them. On a small node they may use every core, as
		// long as the scheduler has processors left for requests.
		return int64(max(resources.Processors()/2, 1))
	}
	// Work in the remaining pools is CPU-bound. Limit each token holder to half of the cores, so that it
	// cannot occupy all of them.
	return int64(max(resources.Cores()/2, 1))
}

type poolID struct {
	account accountID
	pool    Pool
}

// queue is the semaphore that limits one token holder's concurrency in one Pool. It exists only while some
// caller holds it or waits for it.
type queue struct {
	turns *semaphore.Weighted
	// users counts the callers that hold the semaphore or wait for it. It is guarded by Limiter.mu.
	users int
	// ceding counts the holders that are about to leave; see Limiter.Cede. It is guarded by Limiter.mu.
	ceding int
}

// Enter blocks until the bearer of t has a free slot in pool p. The caller must call leave to release the
// slot. Callers are served in FIFO order. If ctx ends first, Enter returns ctx.Err(). t may be nil.
//
// A slot in CatchUps comes with a slot in a pool of the same size that all bearers share, because the streams of
// thousands of bearers resume at once after a failover. Each bearer has only a few streams in the queue of that
// pool, so the bearers take turns.
func (l *Limiter) Enter(ctx context.Context, t *Token, p Pool) (leave func(), err error) {
	leaveOwn, err := l.enter(ctx, poolID{accountID(t.Bearer()), p})
	if err != nil || p != CatchUps {
		return leaveOwn, err
	}
	leaveShared, err := l.enter(ctx, poolID{pool: allCatchUps})
	if err != nil {
		leaveOwn()
		return nil, err
	}
	return func() {
		leaveShared()
		leaveOwn()
	}, nil
}

func (l *Limiter) enter(ctx context.Context, id poolID) (leave func(), err error) {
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

// Cede reports whether a holder of a slot in pool p should give it up, because a caller waits for which no other
// holder is leaving. If so, the holder must release its slot soon, and call left afterwards.
func (l *Limiter) Cede(t *Token, p Pool) (left func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.queues[poolID{accountID(t.Bearer()), p}]
	if q == nil || int64(q.users-q.ceding) <= p.size() {
		return nil, false
	}
	q.ceding++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		q.ceding--
	}, true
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

// OpenStream counts an event stream as open for the holder of t, until the returned function is called. If
// the holder already has t.Rate.Streams open streams, ok is false and nothing is counted. t may be nil.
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
