package sqltx

import (
	"slices"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Waiters delivers the results of requests that could not be completed at once. A waiter is the number
// under which the proposing node expects such a result. Every node computes all results, but delivers only
// the results that it is expecting.
type Waiters struct {
	staged []delivery // results to deliver once the current entry is visible

	mu       sync.Mutex
	expected map[uint64]chan []byte
	granted  []uint64 // the last of this node's waiters that have given the write lock to a transaction
}

type delivery struct {
	to     chan []byte
	result []byte
}

func newWaiters() *Waiters { return &Waiters{expected: map[uint64]chan []byte{}} }

// Expect registers interest in the result of the request whose record.Queued.Waiter equals waiter. The
// caller must call Expect before proposing the request, and must call the returned function when it stops
// waiting. The channel receives the encoded result once that is visible. If this node installs a snapshot
// and so never computes the result, the channel is closed. Expect is safe for concurrent use.
func (ws *Waiters) Expect(waiter uint64) (result <-chan []byte, forget func()) {
	to := make(chan []byte, 1)
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.expected[waiter] = to
	return to, func() {
		ws.mu.Lock()
		defer ws.mu.Unlock()
		delete(ws.expected, waiter)
	}
}

// Claims reports whether this node waits for the result of the given waiter, or has recently taken the write lock with
// it. It is safe for concurrent use.
func (ws *Waiters) Claims(waiter uint64) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.expected[waiter] != nil || slices.Contains(ws.granted, waiter)
}

// noteGrant records that a request with the given waiters has taken the write lock. It must be called before the result
// is staged.
func (ws *Waiters) noteGrant(waiters []uint64) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, waiter := range waiters {
		if ws.expected[waiter] != nil {
			ws.granted = appendRecent(ws.granted, maxGranted, waiter)
		}
	}
}

// stage queues res for delivery to all attempts of a request, which are identified by their waiter numbers.
// Every attempt after the first is a retry, so its result is marked as replayed.
func (ws *Waiters) stage(c *record.Change, waiters []uint64, res record.Result) {
	c.AddResult(&res)
	for _, waiter := range waiters {
		ws.stageFor(waiter, &res)
		res.Replayed = res.Kind != record.KindQueued
	}
}

// stageWithdrawal tells an attempt that it has left the queue. This notice is local to the node. It is not among the
// results of the entry, which all releases must agree on.
func (ws *Waiters) stageWithdrawal(waiter, offset uint64) {
	ws.stageFor(waiter, &record.Result{Kind: record.KindQueued, Offset: offset, Fault: errWithdrawn})
}

// stageFor queues res for delivery to one attempt, if this node expects its result.
func (ws *Waiters) stageFor(waiter uint64, res *record.Result) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if to := ws.expected[waiter]; to != nil {
		delete(ws.expected, waiter)
		ws.staged = append(ws.staged, delivery{to, res.Append(nil)})
	}
}

func (ws *Waiters) publish() {
	for _, d := range ws.staged {
		d.to <- d.result
	}
	ws.staged = nil
}

// keepOnly unregisters every waiter that is not in waiters, and closes its channel.
func (ws *Waiters) keepOnly(waiters map[uint64]bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for waiter, to := range ws.expected {
		if !waiters[waiter] {
			delete(ws.expected, waiter)
			close(to)
		}
	}
}
