package sqltx

import (
	"sync"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Tickets delivers the results of requests that were not complete after their own entry. Every node
// computes all results, and keeps those that it waits for.
type Tickets struct {
	staged []delivery // of the current entry

	mu       sync.Mutex
	expected map[uint64]chan []byte
}

type delivery struct {
	to     chan []byte
	result []byte
}

func newTickets() *Tickets { return &Tickets{expected: map[uint64]chan []byte{}} }

// Expect must be called before a record.Queued is proposed, and forget afterwards. The channel
// receives the encoded result when it is visible, or is closed if a snapshot has replaced the entry
// with that result. It is safe for concurrent use.
func (ts *Tickets) Expect(ticket uint64) (result <-chan []byte, forget func()) {
	to := make(chan []byte, 1)
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.expected[ticket] = to
	return to, func() {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		delete(ts.expected, ticket)
	}
}

// stage notes the result of a request. All tickets but the first are those of retries.
func (ts *Tickets) stage(tickets []uint64, res record.Result) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, ticket := range tickets {
		if to := ts.expected[ticket]; to != nil {
			delete(ts.expected, ticket)
			ts.staged = append(ts.staged, delivery{to, res.Append(nil)})
		}
		res.Replayed = res.Kind != record.KindQueued
	}
}

func (ts *Tickets) publish() {
	for _, d := range ts.staged {
		d.to <- d.result
	}
	ts.staged = nil
}

// keepOnly closes the channels of all other tickets.
func (ts *Tickets) keepOnly(tickets map[uint64]bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for ticket, to := range ts.expected {
		if !tickets[ticket] {
			delete(ts.expected, ticket)
			close(to)
		}
	}
}
