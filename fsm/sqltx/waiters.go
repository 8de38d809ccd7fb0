package sqltx

import (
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

// stage queues res for delivery to all attempts of a request, which are identified by their waiter numbers.
// Every attempt after the first is a retry, so its result is marked as replayed.
func (ws *Waiters) stage(c *record.Change, waiters []uint64, res record.Result) {
	c.AddResult(&res)
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, waiter := range waiters {
		if to := ws.expected[waiter]; to != nil {
			delete(ws.expected, waiter)
			ws.staged = append(ws.staged, delivery{to, res.Append(nil)})
		}
		res.Replayed = res.Kind != record.KindQueued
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
