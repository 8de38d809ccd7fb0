package sqlite

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/fsm/sqlite/watchdog"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
)

// A running query keeps the WAL from restarting and the database from shrinking, and may have temporary files. When
// the disk runs short, the query is evicted before any write is refused for the space that it holds. A stream
// lasts for as long as its client likes, so it is also evicted if other queries keep waiting for its memory.

// evictionAge is how long a query runs before it can be evicted. Writes that lack room wait for younger queries, for
// up to readergap.MaxWait.
const evictionAge = time.Second

// memoryPatience is how long queries wait for the end of a stream before that stream is evicted.
const memoryPatience = 3 * time.Second

var errMemoryNeeded = fault.New(fault.Overloaded,
	"the query was ended because other queries need the memory that it holds: "+
		"read the rows in smaller parts or faster, or give the node more memory")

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
		switch {
		case r.readers.mustEvict(&mark, r.scratchBytes.Load()):
			d.eviction.Store(errEvicted)
		case !r.internal && r.readers.memory.awaitedFor(&r.share) >= memoryPatience: // The query of a Pin ends by itself.
			d.eviction.Store(errMemoryNeeded)
		default:
			continue
		}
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
	r.readers.gaps.Leave(r.use)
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
