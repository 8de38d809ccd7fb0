package sqlite

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/task"
)

// A stream whose client has paused for long lingers: it keeps its connection, its place among the MaxStreams and its
// version of the database, but only for as long as nothing else needs them.

// lingerPoll is how often a lingering stream looks at the database and its disk. It is much shorter than readergap.MaxWait,
// for which a statement that lacks room waits for the readers of the WAL.
const lingerPoll = 100 * time.Millisecond

// These errors say why a lingering stream must end.
var (
	errPlaceNeeded = errors.New("another query needs its place")
	errSpaceNeeded = errors.New("the node needs the disk space that it holds")
	errReplaced    = errors.New("the database was replaced or closed")
)

// Linger blocks until the store needs something that r holds, and returns the reason. The caller must then end the
// stream of r. If ctx ends first, Linger returns nil. It may be called concurrently with Stream and Close.
func (q *Queries) Linger(ctx context.Context, r *Reader) error {
	if ctx.Err() != nil {
		return nil
	}
	// The disk is watched on another goroutine, so that r is on offer without a break and keeps its rank.
	var watch sync.WaitGroup
	defer watch.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reason := make(chan error, 1)
	watch.Go(func() { reason <- q.watchVersion(ctx, r) })
	select {
	case q.lingering <- r:
		return errPlaceNeeded
	case err := <-reason:
		return err
	}
}

// watchVersion returns an error as soon as r must give up its version of the database, or nil when ctx ends.
func (q *Queries) watchVersion(ctx context.Context, r *Reader) error {
	demands := q.demands.Load()
	for ok := true; ok; ok = task.Sleep(ctx, lingerPoll) {
		switch {
		case q.replaced(r.generation):
			return errReplaced
		case q.demands.Load() != demands, q.needsSpaceOf(r):
			return errSpaceNeeded
		}
	}
	return nil
}

// needsSpaceOf reports whether r may keep the store from returning disk space that is needed.
func (q *Queries) needsSpaceOf(r *Reader) bool {
	if q.usage.WALPages() > dbfile.MaxPinnedPages || q.usage.AwaitsVolume.Load() {
		return true
	}
	if !q.usage.DiskIsShort() {
		return false
	}
	return q.usage.WALBytes() > idleWALBytes || q.usage.UnusedBytes() >= minFreePages*pageSize ||
		r.scratchBytes.Load() > idleWALBytes
}

// awaitConnection waits until another query may run. If none may, it ends one lingering stream.
func (q *Queries) awaitConnection(ctx context.Context) error {
	select {
	case q.running <- struct{}{}:
		return nil
	default:
	}
	for lingering := q.lingering; ; {
		select {
		case q.running <- struct{}{}:
			return nil
		case <-lingering:
			lingering = nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// takeFreePlace gives r a place among the streams, and reports whether one was free.
func (r *Reader) takeFreePlace() bool {
	select {
	case r.readers.streams <- struct{}{}:
		r.hasPlace.Store(true)
		return true
	default:
		return false
	}
}

// takePlace is like takeFreePlace, but ends a lingering stream if necessary. It does not wait for that stream.
func (r *Reader) takePlace() bool {
	for !r.takeFreePlace() {
		select {
		case other := <-r.readers.lingering:
			if other.hasPlace.Swap(false) {
				r.hasPlace.Store(true)
				return true
			}
		default:
			return false
		}
	}
	return true
}

// leavePlace frees the place of r, if it still has one.
func (r *Reader) leavePlace() {
	if r.hasPlace.Swap(false) {
		<-r.readers.streams
	}
}
