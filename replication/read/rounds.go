package read

import (
	"context"
	"sync"

	"github.com/kissvdb/kissvdb/replication/session"
)

// rounds lets many callers share the result of one call of the function run. Each such call is a round. Callers
// that arrive during a round wait for the next round, so a result never predates the caller's arrival.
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
	if first && s.step() { // The first caller runs its own round, and leaves further rounds to a goroutine.
		go s.drain()
	}
	select {
	case <-mine.done:
		return mine.at, mine.err
	case <-ctx.Done():
		return session.Position{}, context.Cause(ctx)
	}
}

// request schedules a round that begins after the call, without waiting for its result.
func (s *rounds) request() {
	if _, first := s.join(); first {
		go s.drain()
	}
}

// join returns the next round. first is true if no round is running, in which case the caller must run the
// returned round.
func (s *rounds) join() (next *round, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = &round{done: make(chan struct{})}
	}
	first, s.running = !s.running, true
	return s.next, first
}

// drain runs rounds until no further round is requested.
func (s *rounds) drain() {
	for s.step() {
	}
}

// step runs the next round, and reports whether another round was requested in the meantime.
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
