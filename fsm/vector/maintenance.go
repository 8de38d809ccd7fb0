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
	// shed is the highest number of a graph that was given up, whose file a snapshot may still
	// need. It is guarded by job.
	shed int
	// postponed is since when a build waits for the writes to stop. It is guarded by job.
	postponed time.Time

	written atomic.Int64 // Unix ns of the newest write
	dropped atomic.Bool

	mu        sync.Mutex // guards what follows
	builds    uint64
	building  time.Duration
	stop      context.CancelFunc // ends the running build; nil = none is running
	requested uint64             // number of requested vacuums
	done      uint64             // number of finished ones
	last      vacuumed           // result of the last one
	failed    time.Time          // when a vacuum last failed
	changed   chan struct{}      // closed when done or dropped changes
}

type vacuumed struct {
	reclaimed int64
	err       error
}

func (u *maintenance) init() { u.changed = make(chan struct{}) }

// setWritten notes that an entry has changed the collection. The writer calls it.
func (u *maintenance) setWritten() { u.written.Store(time.Now().UnixNano()) }

// idle reports whether nothing was written for a while.
func (u *maintenance) idle() bool {
	return time.Now().UnixNano()-u.written.Load() >= idleAfter.Nanoseconds()
}

// overdue notes that a build is postponed, and reports whether that has lasted too long.
func (u *maintenance) overdue() bool {
	if u.postponed.IsZero() {
		u.postponed = time.Now()
	}
	return time.Since(u.postponed) >= maxPostpone
}

// built returns the number of graphs that were built, and the total time in seconds.
func (u *maintenance) built() (builds uint64, seconds float64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.builds, u.building.Seconds()
}

// began notes how to stop a build that starts.
func (u *maintenance) began(stop context.CancelFunc) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.stop = stop
	if u.requested > u.done {
		stop() // a vacuum has priority
	}
}

// ended notes the end of a build.
func (u *maintenance) ended(took time.Duration, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.stop = nil
	u.building += took
	if err == nil {
		u.builds++
	}
}

// requestVacuum requests a vacuum and returns its number.
func (u *maintenance) requestVacuum() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.requested++
	if u.stop != nil {
		u.stop()
	}
	return u.requested
}

// pending returns the number of the last requested vacuum, unless it is done.
func (u *maintenance) pending() (number uint64, ok bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.requested, u.requested > u.done
}

// finished notes the result of all vacuums up to number.
func (u *maintenance) finished(number uint64, v vacuumed) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.done, u.last = max(u.done, number), v
	if v.err != nil {
		u.failed = time.Now()
	}
	u.notify()
}

// failing reports whether a vacuum has failed recently. Automatic vacuums then wait.
func (u *maintenance) failing() bool {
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

// newest returns the number of the last requested vacuum.
func (u *maintenance) newest() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.requested
}

// wait waits for a vacuum and returns its result.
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
