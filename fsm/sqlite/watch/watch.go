// Package watch tells live queries when a commit may have changed their results. Its state is local to a node, and has no
// effect on writes. When it is in doubt, it reports a change.
//
// A result holds as long as no commit writes a page that its query has read. If the keys of the query are known, it holds
// even after that, until a commit also has one of these keys. The pages say nothing from then on, because the rows may have
// moved to other pages.
//
//	watch.go     Journal, which matches commits against queries; Watch, the pages and keys of one run of a query
//	history.go   the pages and keys of the latest commits
//	index.go     finds the watches that have a page or a key
//	key.go       hashes that stand for rows
//	catalog.go   which keys the rows of a table have
//	reads.go     collects the keys of a query
//	writes.go    collects the pages and keys of a commit
package watch

import (
	"slices"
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

// Catalog returns the catalog for the schema of the given version, or nil if Reset has been called since then.
func (j *Journal) Catalog(at Version) *Catalog { return j.history.catalogAt(at) }

// commit records a commit that has the given pages and keys, and has not changed the schema. It reorders keys.
func (j *Journal) commit(pages *roaring.Bitmap, keys []Key) {
	slices.Sort(keys)
	j.history.add(pages, slices.Compact(keys))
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
	written := c.indexed()
	affected := j.index.affectedBy(written)
	searched = time.Since(began)
	for _, w := range affected {
		if w.checked > j.dispatched { // The query may have seen some of the commits.
			w.check()
		} else {
			w.compare(written)
		}
	}
	j.dispatched = c.until
	return searched
}

// A Watch stands for what one run of a query has read. It can be shared by any number of waiters, and needs
// no cleanup while it has none. Its methods are safe for concurrent use.
type Watch struct {
	journal *Journal
	keys    []Key // in ascending order; nil if they are unknown
	changed atomic.Bool

	// pages is nil once a commit has written one of them without changing the watch.
	pages *roaring.Bitmap
	// checked is a version up to which the watch is unchanged. For a Watch in the index, Journal.dispatched is too.
	checked Version
	waiters map[chan<- struct{}]struct{} // not empty if and only if the Watch is in the index
	slot    int                          // the position in the index
}

// Watch returns a Watch for pages that were read at the given version, and for the result of Seeks.Keys. It takes
// ownership of pages and keys.
func (j *Journal) Watch(pages *roaring.Bitmap, keys []Key, at Version) *Watch {
	pages.RunOptimize()
	return &Watch{journal: j, pages: pages, keys: keys, checked: at}
}

// Changed reports whether a commit may have changed the result, or Reset was called, since the query has run.
func (w *Watch) Changed() bool {
	if w.changed.Load() {
		return true
	}
	w.journal.mu.Lock()
	defer w.journal.mu.Unlock()
	return w.check()
}

// RestsOnKeys reports whether the watch is unchanged although one of its pages has been written.
func (w *Watch) RestsOnKeys() bool {
	w.journal.mu.Lock()
	defer w.journal.mu.Unlock()
	return !w.check() && w.pages == nil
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
	w.compare(c)
	w.checked = c.until
	return w.changed.Load()
}

// compare updates the watch for the commits that follow the version up to which it is unchanged.
func (w *Watch) compare(c changes) {
	switch {
	case w.pages != nil && !c.hasPage(w.pages):
	case w.keys == nil || c.hasKey(w.keys):
		w.markChanged()
	case w.pages != nil:
		w.forgetPages()
	}
}

// forgetPages makes the watch depend on its keys alone.
func (w *Watch) forgetPages() {
	if len(w.waiters) > 0 {
		w.journal.index.remove(w)
		defer w.journal.index.add(w)
	}
	w.pages = nil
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
		if j.index.isEmpty() {
			j.dispatched = w.checked // The next dispatch need not search the commits that nobody has waited for.
		}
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
