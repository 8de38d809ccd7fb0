package state

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

const (
	// MaxIndexes is how many indexes a collection has at most. The least recently used is dropped.
	MaxIndexes = 8
	// indexIdle is how long an unused index is kept, and sweepInterval how often that is checked, in
	// ms of the store's time.
	indexIdle     = int64(10 * time.Minute / time.Millisecond)
	sweepInterval = indexIdle / 10
)

// Index describes an ordered index of documents.
type Index struct {
	Collection string
	Order      *filter.Sort
	Enabled    bool
	UsedAt     int64 // in the store's time

	// These differ between nodes.
	Bytes int64
	Built <-chan struct{} // closed once it is built
}

// indexes is a set of ordered indexes. Which ones it has is a pure function of the calls of the
// writer; only their content is built in the background.
type indexes struct {
	mu           sync.Mutex          // held by the writer to change byCollection, and by others to read it
	byCollection map[string][]*index // in the order of their creation
}

// find returns the index of a collection in an order, or nil.
func (x *indexes) find(collection string, order *filter.Sort) *index {
	for _, in := range x.byCollection[collection] {
		if in.order.String() == order.String() {
			return in
		}
	}
	return nil
}

// open returns the index of a collection in an order. If there is none, it starts to build one from
// the items of s.
func (x *indexes) open(s *Store, collection string, order *filter.Sort, expectedBytes, now int64) *index {
	in := x.find(collection, order)
	if in == nil {
		if others := x.byCollection[collection]; len(others) == MaxIndexes {
			oldest := slices.MinFunc(others, func(a, b *index) int {
				return cmp.Compare(a.usedAt.Load(), b.usedAt.Load())
			})
			x.drop(collection, func(in *index) bool { return in == oldest })
		}
		in = buildIndex(s, collection, order, expectedBytes)
		in.backlog = slices.DeleteFunc(slices.Clone(s.journal), func(r replacement) bool {
			return r.collection() != collection
		})
		x.add(in)
	}
	in.usedAt.Store(now)
	return in
}

func (x *indexes) add(in *index) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byCollection == nil {
		x.byCollection = map[string][]*index{}
	}
	x.byCollection[in.collection] = append(x.byCollection[in.collection], in)
}

// replace updates the indexes for a staged change.
func (x *indexes) replace(r replacement) {
	if len(x.byCollection) == 0 {
		return
	}
	for _, in := range x.byCollection[r.collection()] {
		in.replace(r)
	}
}

// drop drops those indexes of a collection that are selected.
func (x *indexes) drop(collection string, selects func(*index) bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	kept := slices.DeleteFunc(x.byCollection[collection], func(in *index) bool {
		in.dropped.Store(selects(in))
		return in.dropped.Load()
	})
	if len(kept) == 0 {
		delete(x.byCollection, collection)
	} else {
		x.byCollection[collection] = kept
	}
}

// dropUnusedSince drops the indexes that were last used before a time.
func (x *indexes) dropUnusedSince(since int64) {
	for collection := range x.byCollection {
		x.drop(collection, func(in *index) bool { return in.usedAt.Load() < since })
	}
}

// built returns the indexes that are built, in any order.
func (x *indexes) built() (all []*index) {
	for _, list := range x.byCollection {
		for _, in := range list {
			if isClosed(in.built) {
				all = append(all, in)
			}
		}
	}
	return all
}

// describe returns the indexes of a collection, or of all in the order of their names if it is
// empty. It is safe for concurrent use.
func (x *indexes) describe(collection string) (all []Index) {
	x.mu.Lock()
	defer x.mu.Unlock()
	collections := []string{collection}
	if collection == "" {
		collections = slices.Sorted(maps.Keys(x.byCollection))
	}
	for _, name := range collections {
		for _, in := range x.byCollection[name] {
			all = append(all, Index{
				Collection: name, Order: in.order, Enabled: in.enabled.Load(), UsedAt: in.usedAt.Load(),
				Bytes: in.bytes.Load(), Built: in.built,
			})
		}
	}
	return all
}

// ChangeIndex applies a record.DocIndex. It cannot be undone.
func (s *Store) ChangeIndex(c *record.Change, r *record.DocIndex) record.Result {
	order := filter.OrderOf(r.Order)
	switch found := s.indexes.find(r.Collection, order); {
	case r.Op == record.BuildIndex:
		s.indexes.open(s, r.Collection, order, int64(r.Bytes), c.Time)
	case r.Op == record.DropIndex:
		s.indexes.drop(r.Collection, func(in *index) bool { return in == found })
	case found != nil:
		found.enabled.Store(true)
	}
	return record.Result{Kind: record.KindDocIndex, Offset: c.Offset}
}

// RestoreIndex starts to build an index of a snapshot. Only the writer may call it.
func (s *Store) RestoreIndex(i *Index) {
	s.indexes.open(s, i.Collection, i.Order, 0, i.UsedAt).enabled.Store(i.Enabled)
}

// DropIdleIndexes drops the indexes that no update has used lately. The writer calls it when the
// store's time advances.
func (s *Store) DropIdleIndexes(before, now int64) {
	if before/sweepInterval != now/sweepInterval {
		s.indexes.dropUnusedSince(now - indexIdle)
		s.implicit.dropUnusedSince(now - indexIdle)
	}
}

// Indexes returns the indexes of a collection, or of all if it is empty. It is safe for concurrent use.
func (s *Store) Indexes(collection string) []Index { return s.indexes.describe(collection) }

// IndexMemory returns about how many bytes all indexes take. It is safe for concurrent use.
func (s *Store) IndexMemory() (bytes int64) {
	for _, in := range slices.Concat(s.indexes.describe(""), s.implicit.describe("")) {
		bytes += in.Bytes
	}
	return bytes
}

// Indexing reports whether an index is being built. It is safe for concurrent use.
func (s *Store) Indexing() bool {
	return slices.ContainsFunc(s.indexes.describe(""), func(in Index) bool { return !isClosed(in.Built) })
}
