package vector

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// maintenance is the state of the background work on a collection.
type maintenance struct {
	// job is held while the data or the graphs of a collection are replaced.
	job sync.Mutex
	// droppedGraph is the highest file number of a dropped graph. A snapshot may still need the file, so
	// the number is not reused. It is guarded by the job mutex.
	droppedGraph int
	// postponed is the time since which a graph build has been waiting for a pause in the writes. It is
	// guarded by the job mutex.
	postponed time.Time

	written atomic.Int64 // Unix ns of the newest write
	dropped atomic.Bool

	mu        sync.Mutex // guards the fields below
	builds    uint64
	building  time.Duration
	stop      context.CancelFunc // cancels the running build; nil if none is running
	requested uint64             // number of requested vacuums
	done      uint64             // number of requested vacuums that have finished
	last      vacuumResult       // result of the last vacuum
	failed    time.Time          // when a vacuum last failed
	changed   chan struct{}      // closed when a vacuum finishes or the collection is dropped
}

type vacuumResult struct {
	reclaimed int64
	err       error
}

func (u *maintenance) init() { u.changed = make(chan struct{}) }

// setWritten records that an entry has changed the collection. The writer calls it.
func (u *maintenance) setWritten() { u.written.Store(time.Now().UnixNano()) }

// idle reports whether nothing was written for idleAfter.
func (u *maintenance) idle() bool {
	return time.Now().UnixNano()-u.written.Load() >= idleAfter.Nanoseconds()
}

// overdue records that a graph build is being postponed. It reports whether the build has been waiting for at
// least maxPostpone.
func (u *maintenance) overdue() bool {
	if u.postponed.IsZero() {
		u.postponed = time.Now()
	}
	return time.Since(u.postponed) >= maxPostpone
}

// buildStats returns the number of graphs that were built, and the total time in seconds.
func (u *maintenance) buildStats() (builds uint64, seconds float64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.builds, u.building.Seconds()
}

// buildStarted registers the cancel function of a build.
func (u *maintenance) buildStarted(stop context.CancelFunc) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.stop = stop
	if u.requested > u.done {
		// A requested vacuum takes priority over the build.
		stop()
	}
}

// buildFinished records the end of a build.
func (u *maintenance) buildFinished(took time.Duration, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.stop = nil
	u.building += took
	if err == nil {
		u.builds++
	}
}

// requestVacuum requests a vacuum, cancels any running graph build, and returns the request's sequence
// number.
func (u *maintenance) requestVacuum() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.requested++
	if u.stop != nil {
		u.stop()
	}
	return u.requested
}

// pending returns the sequence number of the last requested vacuum, and reports whether that vacuum is
// still unfinished.
func (u *maintenance) pending() (number uint64, ok bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.requested, u.requested > u.done
}

// vacuumFinished marks all vacuum requests up to the given sequence number as finished, and records v as their
// result.
func (u *maintenance) vacuumFinished(number uint64, v vacuumResult) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.done, u.last = max(u.done, number), v
	if v.err != nil {
		u.failed = time.Now()
	}
	u.notify()
}

// backOff postpones automatic vacuums, as a failed vacuum does.
func (u *maintenance) backOff() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.failed = time.Now()
}

// backingOff reports whether a vacuum has failed recently. Automatic vacuums then wait.
func (u *maintenance) backingOff() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return time.Since(u.failed) < time.Minute
}

// drop ends the maintenance of the collection.
func (u *maintenance) drop() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.dropped.Store(true)
	if u.stop != nil {
		u.stop()
	}
	u.notify()
}

// notify wakes all waiting goroutines. It is called with mu held.
func (u *maintenance) notify() {
	close(u.changed)
	u.changed = make(chan struct{})
}

// lastRequested returns the number of the last requested vacuum.
func (u *maintenance) lastRequested() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.requested
}

// wait blocks until the vacuum with the given sequence number has finished, and returns the latest vacuum
// result.
func (u *maintenance) wait(ctx context.Context, number uint64) (reclaimed int64, err error) {
	for {
		u.mu.Lock()
		v, done, changed := u.last, u.done >= number, u.changed
		u.mu.Unlock()
		switch {
		case done:
			return v.reclaimed, v.err
		case u.dropped.Load():
			return 0, collectionNotFound()
		}
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-changed:
		}
	}
}
