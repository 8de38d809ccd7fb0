package read

import (
	"context"
	"sync"

	"github.com/kissvdb/kissvdb/replication/session"
)

// rounds lets many callers share one run of a function. Callers that arrive during a run
// wait for the next.
type rounds struct {
	run func() (session.Position, error)

	mu      sync.Mutex
	running bool
	next    *round
}

type round struct {
	done chan struct{}
	at   session.Position
	err  error
}

// do returns the result of a round that begins after the call.
func (s *rounds) do(ctx context.Context) (session.Position, error) {
	mine, first := s.join()
	if first && s.step() { // its own round needs no other goroutine
		go s.drain()
	}
	select {
	case <-mine.done:
		return mine.at, mine.err
	case <-ctx.Done():
		return session.Position{}, context.Cause(ctx)
	}
}

// request has a round begin after the call, and does not wait for it.
func (s *rounds) request() {
	if _, first := s.join(); first {
		go s.drain()
	}
}

// join returns the next round. first reports that none is running, so that the caller must run it.
func (s *rounds) join() (next *round, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = &round{done: make(chan struct{})}
	}
	first, s.running = !s.running, true
	return s.next, first
}

// drain runs rounds until nobody waits for another.
func (s *rounds) drain() {
	for s.step() {
	}
}

// step runs the next round, and reports whether somebody waits for another.
func (s *rounds) step() (more bool) {
	s.mu.Lock()
	r := s.next
	s.next = nil
	s.mu.Unlock()
	r.at, r.err = s.run()
	close(r.done)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = s.next != nil
	return s.running
}
