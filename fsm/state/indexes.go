package state

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/spill"
)

const (
	// maxLocalIndexes is the maximum number of indexes per collection that a node builds on its own,
	// without a log record.
	maxLocalIndexes = 16
	// indexIdle is how long an unused index is kept.
	indexIdle = 10 * time.Minute
)

// indexes holds the ordered indexes of a store, which are of two kinds.
//
// Declared indexes are created by records in the log, and are part of the replicated state. Their existence
// depends only on the records, although their content is built in the background.
//
// Local indexes are created by finds and belong to the node's cache. No result depends on them.
type indexes struct {
	cache *cache.Cache

	// mu guards the following fields and each index. The writer may read without the lock any data that no
	// other goroutine modifies.
	mu           sync.Mutex
	byCollection map[string][]*index // each collection's indexes; declared indexes are in declaration order
	journal      journal
	lastLocal    <-chan struct{} // closed when the build of the newest local index has ended
}

// find returns the index of collection that has the given sort order, or nil. The caller holds mu.
func (x *indexes) find(collection string, order *filter.Sort) *index {
	for _, in := range x.byCollection[collection] {
		if in.order.String() == order.String() {
			return in
		}
	}
	return nil
}

// selectFrom returns the local indexes of collection if local is true, and otherwise its declared indexes.
// The caller holds mu.
func (x *indexes) selectFrom(collection string, local bool) []*index {
	return slices.DeleteFunc(slices.Clone(x.byCollection[collection]), func(in *index) bool {
		return in.isLocal() != local
	})
}

// start adds an index and starts to build it from the committed items of s. The build reads a copy of the
// items, so it blocks neither reads nor writes. The caller holds mu, and must not run concurrently with
// Commit.
func (x *indexes) start(s *Store, in *index) {
	in.built, in.backlog = make(chan struct{}), x.journal.inCollection(in.collection)
	x.byCollection[in.collection] = append(x.byCollection[in.collection], in)
	entries := spill.NewSet(s.file, indexEntry.less, spill.Codec[indexEntry]{
		AppendKey: appendIndexEntry, Decode: s.decodeIndexEntry,
	})
	documents := s.Copy().documents(record.DocumentKey(in.collection, ""))
	if s.file != nil { // Only the writer may use the spill file, so build synchronously.
		in.build(documents, entries, new(sync.Mutex))
		return
	}
	go in.build(documents, entries, &x.mu)
}

// declare returns the declared index of collection that has the given sort order. If there is none, it
// converts a matching local index, or else starts to build a new index. The caller is the writer, and holds
// mu.
func (x *indexes) declare(s *Store, collection string, order *filter.Sort, expectedBytes int64) *index {
	in := x.find(collection, order)
	if in != nil && !in.isLocal() {
		return in
	}
	if others := x.selectFrom(collection, false); len(others) == MaxIndexes {
		x.drop(slices.MinFunc(others, func(a, b *index) int { return cmp.Compare(a.usedAt, b.usedAt) }))
	}
	if in == nil {
		in = &index{collection: collection, order: order, bytes: expectedBytes}
		x.start(s, in)
		return in
	}
	x.unlist(in)
	x.byCollection[collection] = append(x.byCollection[collection], in)
	in.lease.Release()
	in.lease = nil
	return in
}

// startLocal starts to build a local index and returns it. It returns nil if there is no room for the
// index, or if another local index is being built. The caller holds mu, and must not run concurrently with
// Commit.
func (x *indexes) startLocal(s *Store, collection string, order *filter.Sort, expectedBytes int64) *index {
	if x.lastLocal != nil && !isClosed(x.lastLocal) {
		return nil
	}
	if others := x.selectFrom(collection, true); len(others) == maxLocalIndexes {
		idlest := slices.MaxFunc(others, func(a, b *index) int { return cmp.Compare(a.lease.Idle(), b.lease.Idle()) })
		if idlest.lease.Idle() < cache.MinIdle {
			return nil
		}
		x.drop(idlest)
	}
	in := &index{collection: collection, order: order, bytes: expectedBytes}
	if in.lease = x.cache.Lease(expectedBytes, func() { go x.evict(in) }); in.lease == nil {
		return nil
	}
	x.start(s, in)
	x.lastLocal = in.built
	return in
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// evict drops an index that the cache has evicted, unless a log record has meanwhile made the index part of
// the replicated state.
func (x *indexes) evict(in *index) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if in.isLocal() {
		x.drop(in)
	}
}

// drop drops an index. The caller holds mu.
func (x *indexes) drop(in *index) {
	in.dropped.Store(true)
	x.unlist(in)
	if in.isLocal() {
		in.lease.Release()
	}
}

func (x *indexes) unlist(in *index) {
	kept := slices.DeleteFunc(x.byCollection[in.collection], func(other *index) bool { return other == in })
	if x.byCollection[in.collection] = kept; len(kept) == 0 {
		delete(x.byCollection, in.collection)
	}
}

// dropIf drops every index for which selects returns true.
func (x *indexes) dropIf(selects func(*index) bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, in := range x.all() {
		if selects(in) {
			x.drop(in)
		}
	}
}

// all returns the indexes, in any order. The caller holds mu.
func (x *indexes) all() (all []*index) {
	for _, list := range x.byCollection {
		all = append(all, list...)
	}
	return all
}

// stage appends a staged change to the journal and applies it to the indexes.
func (x *indexes) stage(r replacement) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.journal = append(x.journal, r)
	x.replace(r)
}

// unstage undoes the last staged change, and returns the inverse change that it has applied.
func (x *indexes) unstage() replacement {
	x.mu.Lock()
	defer x.mu.Unlock()
	last := len(x.journal) - 1
	undo := x.journal[last].inverse()
	x.journal = slices.Delete(x.journal, last, last+1)
	x.replace(undo)
	return undo
}

func (x *indexes) replace(r replacement) {
	if len(x.byCollection) == 0 {
		return
	}
	for _, in := range x.byCollection[r.collection()] {
		in.replace(r)
	}
}
