package event

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// wakeCost is the approximate CPU time of a stream that is woken: a read, a write
	// to its socket, two context switches.
	wakeCost = 20 * time.Microsecond
	// silentWakeCost is that of a stream whose filter then selects nothing.
	silentWakeCost = 2 * time.Microsecond
	// minPause is the shortest pause that is worth a timer.
	minPause = time.Millisecond
	// maxPause limits the latency that many streams add for each other.
	maxPause = 50 * time.Millisecond
)

// signal notifies waiting cursors that the view was replaced. The cost of raise does not
// depend on how many are waiting: run wakes them on its own goroutine. Then it pauses for
// about as long as they need to send their events. So with many streams, each sends
// several events at a time, and writes still get CPU time.
type signal struct {
	raised chan struct{} // capacity 1: raised, but the cursors are not woken yet

	waiting atomic.Int64 // number of wait calls since the last wake

	mu sync.Mutex // guards ch
	ch chan struct{}
}

func newSignal() *signal {
	return &signal{raised: make(chan struct{}, 1), ch: make(chan struct{})}
}

// wait returns a channel that is closed after the next raise. The caller must check the
// view once more before it blocks.
func (s *signal) wait() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting.Add(1)
	return s.ch
}

// raise is called after the view was replaced. It never blocks.
func (s *signal) raise() {
	if s.waiting.Load() > 0 {
		wake(s.raised)
	}
}

func (s *signal) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			s.wake()
			return
		case <-s.raised:
		}
		pause(ctx, timer, time.Duration(s.wake())*wakeCost)
	}
}

// pause sleeps for about as long as the woken streams need.
func pause(ctx context.Context, timer *time.Timer, cost time.Duration) {
	d := min(cost, maxPause)
	if d < minPause {
		return
	}
	timer.Reset(d)
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// wake wakes all waiting cursors and returns their number.
func (s *signal) wake() int64 {
	s.mu.Lock()
	n, ch := s.waiting.Swap(0), s.ch
	s.ch = make(chan struct{})
	s.mu.Unlock()
	close(ch)
	return n
}
