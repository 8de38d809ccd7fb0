package admission

import (
	"container/list"
	"context"
	"sync/atomic"
	"time"
)

const (
	// quantum is how long a long read runs before it lets the other long reads have their share.
	quantum = 10 * time.Millisecond
	// maxCharge limits the time that is counted for one quantum, because the read may have been blocked.
	maxCharge = 5 * quantum
)

type turnState int

const (
	turnWaiting turnState = iota
	turnHolding           // the read runs in a slot
	turnLong              // the read runs, and has lost its slot
	turnEnded             // the read has finished, or streams its result
	turnLost              // the caller has left or was refused
)

// Turn is the permission to do CPU-bound work. It is also the context for that work: in a long read, Err pauses
// until the read may continue. The work must call Err regularly, from one goroutine at a time.
type Turn struct {
	context.Context
	cores     *Cores
	flow      *flow
	arrived   time.Time
	refusable bool
	decided   chan struct{} // closed when the read is served or refused; nil if it did not have to wait
	paced     atomic.Bool   // true once the read has given up its slot

	// The following fields are guarded by cores.mu.
	state     turnState
	element   *list.Element // the place in flow.waiters
	class     *class        // the class in which the wait has ended
	granted   time.Time     // zero unless the read was served
	outlasted bool          // see waiter.outlasted

	// The following fields belong to the goroutine that does the work.
	began  time.Time
	paused time.Duration
	// The read has run for the time ran, and since the time resumed, without being charged. resumed is zero
	// until Err notices that the read runs.
	ran     time.Duration
	resumed time.Time
}

// End ends the turn. It may be called on a nil Turn, and more than once.
//
// A read that streams its result calls End each time before it waits for its client, and keeps using t as its
// context. It then shares the running time of the long reads, to which its waits do not count.
func (t *Turn) End() {
	if t == nil {
		return
	}
	if !t.resumed.IsZero() {
		t.ran += time.Since(t.resumed)
		t.resumed = time.Time{}
	}
	t.cores.end(t, t.Context.Err() != nil)
}

// Err implements context.Context.
func (t *Turn) Err() error {
	if err := t.Context.Err(); err != nil || !t.paced.Load() {
		return err
	}
	if t.resumed.IsZero() {
		t.resumed = time.Now()
	}
	ran := t.ran + time.Since(t.resumed)
	if ran < quantum {
		return nil
	}
	if pause := t.cores.book(min(ran, maxCharge)); pause > 0 {
		pausedAt := time.Now()
		timer := time.NewTimer(pause)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-t.Done():
		}
		t.paused += time.Since(pausedAt)
	}
	t.ran, t.resumed = 0, time.Now()
	return t.Context.Err()
}

// book records that a long read has run for the given time, and returns how long it has to pause. No read
// pauses while there are no more long reads than slots.
func (c *Cores) book(ran time.Duration) (pause time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if unused := now.Add(-maxCharge); c.booked.Before(unused) {
		c.booked = unused
	}
	c.booked = c.booked.Add(ran / time.Duration(c.slots))
	return c.booked.Sub(now)
}
