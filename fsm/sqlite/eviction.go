package sqlite

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite/watchdog"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
)

// A running query keeps the WAL from restarting and the database from shrinking, and may have temporary files. When
// the disk runs short, the query is evicted before any write is refused for the space that it holds.

// evictionAge is how long a query runs before it can be evicted. Writes that lack room wait for younger queries, for
// up to lull.MaxWait.
const evictionAge = time.Second

var errEvicted = fault.New(fault.Overloaded,
	"the query was ended because writes need the disk space that it holds: "+
		"read the rows in smaller parts or faster, or use a larger disk")

// watchSpace locks r.busy, and evicts the query that has the given deadline if that becomes necessary before stop is called.
// A query that is in the engine is interrupted. A stream that waits for its client loses its SQLite connection.
func (r *Reader) watchSpace(d *deadline) (stop func()) {
	q := r.readers
	mark := spaceMark{generation: r.generation, walPages: q.usage.WALPages(), demands: q.demands.Load()}
	cancel := func() {}
	r.busy.Lock()
	d.onFirstCheck = func() {
		var running context.Context
		running, cancel = context.WithCancel(context.Background())
		go r.evictWhenNeeded(running, d, mark)
	}
	return func() {
		cancel()
		r.busy.Unlock()
	}
}

// evictWhenNeeded implements watchSpace until running ends.
func (r *Reader) evictWhenNeeded(running context.Context, d *deadline, mark spaceMark) {
	for wait := evictionAge - watchdog.Interval; task.Sleep(running, wait); wait = lingerPoll {
		if !r.readers.mustEvict(&mark, r.scratchBytes.Load()) {
			continue
		}
		d.evicted.Store(true)
		r.busy.Lock()
		if running.Err() == nil {
			r.revoke()
		}
		r.busy.Unlock()
		return
	}
}

// revoke makes r give up its version of the database and its files. It must still be closed.
func (r *Reader) revoke() {
	if r.c != nil {
		r.drop()
	}
	r.readers.lulls.Leave(r.use)
}

// spaceMark is the state of the store when a query began.
type spaceMark struct {
	generation int
	walPages   int64
	demands    uint64 // advanced by mustEvict
}

// mustEvict reports whether ending a query would return disk space that writes need. A query that holds no such space
// goes on even if the disk is full, so that the data can always be exported.
func (q *Queries) mustEvict(mark *spaceMark, scratchBytes int64) bool {
	if q.replaced(mark.generation) { // The query keeps the deleted file, whose space a snapshot may be waiting for.
		return q.Replaying() || q.usage.DiskIsShort()
	}
	before := mark.demands
	mark.demands = q.demands.Load()
	outdated := q.usage.WALPages() != mark.walPages
	return q.usage.ReaderFillsDisk(outdated, mark.demands != before) || q.usage.ScratchFillsDisk(scratchBytes)
}
