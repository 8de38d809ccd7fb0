package event

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// wakeCost is the approximate CPU time that a stream uses each time it is woken. It covers reading
	// the events, writing them to the socket, and two context switches.
	wakeCost = 20 * time.Microsecond
	// silentWakeCost is the approximate CPU time of a woken stream whose filter selects nothing.
	silentWakeCost = 2 * time.Microsecond
	// minPause is the shortest pause that is worth a timer.
	minPause = time.Millisecond
	// maxPause is the longest pause between two wake-ups. It bounds the added latency when there are many
	// streams.
	maxPause = 50 * time.Millisecond
)

// signal notifies waiting cursors that a new view was published. The cost of raise does not depend on the
// number of cursors, because the run method wakes them on its own goroutine. That goroutine then pauses for
// about as long as the cursors need to send their events. So with many streams, each stream sends several
// events at a time, and writes still get CPU time.
type signal struct {
	raised task.Signal // signals the run method to wake the cursors

	waiting atomic.Int64 // number of wait calls since the last wake

	mu sync.Mutex // guards ch
	ch chan struct{}
}

func newSignal() *signal {
	return &signal{raised: task.NewSignal(), ch: make(chan struct{})}
}

// wait returns a channel that is closed after the next call of raise. The caller must check for new events
// again before it blocks on the channel, because events might have been published just before this call.
func (s *signal) wait() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting.Add(1)
	return s.ch
}

// raise wakes the waiting cursors asynchronously after a new view was published. It never blocks.
func (s *signal) raise() {
	if s.waiting.Load() > 0 {
		s.raised.Notify()
	}
}

func (s *signal) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	s.raised.Serve(ctx, 0, func(ctx context.Context) { pause(ctx, timer, time.Duration(s.wake())*wakeCost) })
	s.wake()
}

// pause sleeps to give the woken streams time to run. The duration is their estimated CPU cost, capped at
// maxPause.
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
