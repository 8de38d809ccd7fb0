package sqltx

import (
	"sync"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Waiters delivers the results of requests that were not complete after their own entry. A waiter is the
// number under which a node expects one. Every node computes all results, and keeps those of its waiters.
type Waiters struct {
	staged []delivery // of the current entry

	mu       sync.Mutex
	expected map[uint64]chan []byte
}

type delivery struct {
	to     chan []byte
	result []byte
}

func newWaiters() *Waiters { return &Waiters{expected: map[uint64]chan []byte{}} }

// Expect must be called before a record.Queued is proposed, and forget afterwards. The channel
// receives the encoded result when it is visible, or is closed if a snapshot has replaced the entry
// with that result. It is safe for concurrent use.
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

// stage notes the result of a request. All waiters but the first are those of retries.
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

// keepOnly closes the channels of all other waiters.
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
