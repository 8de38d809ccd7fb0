// Package watch tells live queries when a commit has written a page of the SQL database that they have read. Its state
// is local to a node, and has no effect on writes. When it is in doubt, it reports a change.
//
//	watch.go     Journal, which matches commits against queries; Watch, the pages of one run of a query
//	history.go   the pages of the latest commits
//	index.go     finds the watches that contain a page
package watch

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
)

// EveryCommit is the number of a page that does not exist, and that every commit is deemed to write.
const EveryCommit = 0

// restFactor is the ratio of the pause after a search of the index to the duration of that search. A search takes
// microseconds, unless thousands of watches have thousands of pages each. maxRest keeps a pause of the whole process
// from being multiplied.
const restFactor, maxRest = 7, 50 * time.Millisecond

// Journal records commits, and wakes the waiters of the watches that they change. Recording a commit neither waits for
// the watches nor takes longer if there are more of them. The zero value is ready for use, and its methods are safe for
// concurrent use.
type Journal struct {
	history history
	waiters atomic.Int64 // the calls of Notify that have not been stopped
	// scheduled is true while a goroutine is about to dispatch. It waits for dispatching, which its predecessor holds
	// until it has rested.
	scheduled   atomic.Bool
	dispatching sync.Mutex

	mu sync.Mutex // guards the fields below and the fields of all watches
	// index has the unchanged watches that have waiters. None of them has changed up to the version dispatched.
	index      index
	dispatched Version
}

// Version returns the version of the latest change.
func (j *Journal) Version() Version { return j.history.version() }

// Commit records a commit that has written the given pages, and has not changed the schema.
func (j *Journal) Commit(pages *roaring.Bitmap) {
	j.history.add(pages)
	j.schedule()
}

// Reset records a change after which any query may have another result, such as a change of the schema.
func (j *Journal) Reset() {
	j.history.reset()
	j.schedule()
}

// schedule arranges for a dispatch in the background. Notify counts a waiter before it reads the history, so a waiter
// that schedule misses sees the change by itself.
func (j *Journal) schedule() {
	if j.waiters.Load() == 0 || j.scheduled.Swap(true) {
		return
	}
	go func() {
		j.dispatching.Lock()
		defer j.dispatching.Unlock()
		j.scheduled.Store(false)
		searched := j.dispatch()
		time.Sleep(min(restFactor*searched, maxRest))
	}()
}

// dispatch compares the watches in the index with the commits since its previous call, and returns the duration of
// the search.
func (j *Journal) dispatch() (searched time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	began := time.Now()
	c := j.history.since(j.dispatched)
	affected := j.index.affectedBy(c)
	searched = time.Since(began)
	for _, w := range affected {
		if w.checked > j.dispatched { // The query may have seen the commits that have written its pages.
			w.check()
		} else {
			w.markChanged()
		}
	}
	j.dispatched = c.until
	return searched
}

// A Watch stands for the pages that one run of a query has read. It can be shared by any number of waiters, and needs
// no cleanup while it has none. Its methods are safe for concurrent use.
type Watch struct {
	journal *Journal
	pages   *roaring.Bitmap
	changed atomic.Bool

	// checked is a version up to which the pages are unchanged. For a Watch in the index, Journal.dispatched is too.
	checked Version
	waiters map[chan<- struct{}]struct{} // not empty if and only if the Watch is in the index
	slot    int                          // the position in the index
}

// Watch returns a Watch for pages that were read at the given version. It takes ownership of pages.
func (j *Journal) Watch(pages *roaring.Bitmap, at Version) *Watch {
	pages.RunOptimize()
	return &Watch{journal: j, pages: pages, checked: at}
}

// Changed reports whether any of the pages may have been written, or Reset was called, since they were read.
func (w *Watch) Changed() bool {
	if w.changed.Load() {
		return true
	}
	w.journal.mu.Lock()
	defer w.journal.mu.Unlock()
	return w.check()
}

// check implements Changed. The caller holds the journal's lock.
func (w *Watch) check() (changed bool) {
	if w.changed.Load() {
		return true
	}
	if len(w.waiters) > 0 {
		w.checked = max(w.checked, w.journal.dispatched)
	}
	c := w.journal.history.since(w.checked)
	if c.affects(w.pages) {
		w.markChanged()
		return true
	}
	w.checked = c.until
	return false
}

// Notify sends to c, which must have a buffer, as soon as Changed is true. The caller must call stop. If c is passed
// to several calls, it must not be used after any of them was stopped.
func (w *Watch) Notify(c chan<- struct{}) (stop func()) {
	j := w.journal
	j.waiters.Add(1)
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case w.check():
		notify(c)
	case len(w.waiters) == 0:
		w.waiters = map[chan<- struct{}]struct{}{c: {}}
		j.index.add(w)
	default:
		w.waiters[c] = struct{}{}
	}
	return func() { w.forget(c) }
}

func (w *Watch) forget(c chan<- struct{}) {
	j := w.journal
	j.waiters.Add(-1)
	j.mu.Lock()
	defer j.mu.Unlock()
	if _, waits := w.waiters[c]; !waits {
		return
	}
	delete(w.waiters, c)
	if len(w.waiters) == 0 {
		j.index.remove(w)
		w.checked = max(w.checked, j.dispatched)
	}
}

// markChanged makes Changed true for good, and wakes the waiters.
func (w *Watch) markChanged() {
	w.changed.Store(true)
	if len(w.waiters) > 0 {
		w.journal.index.remove(w)
	}
	for c := range w.waiters {
		notify(c)
	}
	w.waiters = nil
}

func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
