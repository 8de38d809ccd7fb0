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

func (s *rounds) do(ctx context.Context) (session.Position, error) {
	s.mu.Lock()
	if s.next == nil {
		s.next = &round{done: make(chan struct{})}
	}
	mine, first := s.next, !s.running
	s.running = true
	s.mu.Unlock()
	if first && s.step() { // its own round needs no other goroutine
		go func() {
			for s.step() {
			}
		}()
	}
	select {
	case <-mine.done:
		return mine.at, mine.err
	case <-ctx.Done():
		return session.Position{}, context.Cause(ctx)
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
