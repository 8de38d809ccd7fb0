package state

import (
	"maps"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// MaxIndexes is the maximum number of replicated indexes, created by record.DocIndex, that a collection can
// have. Creating another index drops the least recently used index.
const MaxIndexes = 8

// Index describes a declared index: an ordered index of documents that a record.DocIndex has created on all
// nodes.
type Index struct {
	Collection string
	Order      *filter.Sort
	Enabled    bool
	UsedAt     int64 // the store's time of the last use

	// Bytes and Built are not replicated, and may differ between nodes.
	Bytes int64
	Built <-chan struct{} // closed when the build of the index has ended
}

// ChangeIndex applies a record.DocIndex. It cannot be undone.
func (s *Store) ChangeIndex(c *record.Change, r *record.DocIndex) record.Result {
	x := &s.indexes
	x.mu.Lock()
	defer x.mu.Unlock()
	order := filter.OrderOf(r.Order)
	switch found := x.find(r.Collection, order); {
	case r.Op == record.BuildIndex:
		x.declare(s, r.Collection, order, int64(r.Bytes)).usedAt = c.Time
	case found == nil || found.isLocal():
	case r.Op == record.DropIndex:
		x.drop(found)
	default:
		found.enabled = true
	}
	return record.Result{Kind: record.KindDocIndex, Offset: c.Offset}
}

// RestoreIndex declares an index that was listed in a snapshot, and starts to build it. Only the writer may
// call it.
func (s *Store) RestoreIndex(i *Index) {
	s.indexes.mu.Lock()
	defer s.indexes.mu.Unlock()
	in := s.indexes.declare(s, i.Collection, i.Order, 0)
	in.enabled, in.usedAt = i.Enabled, i.UsedAt
}

// indexOfUpdate returns the index that an update by filter is allowed to use, or nil. If the update's
// record format is record.FormatPlans or newer, the index must have been created and enabled by log
// records. An update in an older format can use any index, or start to build an index on this node alone.
func (s *Store) indexOfUpdate(collection string, order *filter.Sort, format uint64, now int64) *index {
	x := &s.indexes
	x.mu.Lock()
	defer x.mu.Unlock()
	in := x.find(collection, order)
	switch {
	case format >= record.FormatPlans && (in == nil || !in.enabled):
		return nil
	case format >= record.FormatPlans:
		in.usedAt = now
	case in == nil:
		return x.startLocal(s, collection, order, 0)
	case in.isLocal():
		in.lease.Use()
	}
	return in
}

// DropIdleIndexes periodically drops the indexes that were unused for longer than indexIdle. The writer
// calls it whenever the store's time advances, with the previous and the new time.
func (s *Store) DropIdleIndexes(before, now int64) {
	sweepInterval := indexIdle.Milliseconds() / 10
	if before/sweepInterval == now/sweepInterval {
		return
	}
	s.indexes.dropIf(func(in *index) bool {
		if in.isLocal() {
			return in.lease.Idle() > indexIdle
		}
		return in.usedAt < now-indexIdle.Milliseconds()
	})
}

// DropIndexes drops all indexes, which ends their builds and frees their part of the cache.
func (s *Store) DropIndexes() { s.indexes.dropIf(func(*index) bool { return true }) }

// Indexes returns the declared indexes of collection. If collection is "", it returns the declared indexes
// of all collections, sorted by collection name. It is safe for concurrent use.
func (s *Store) Indexes(collection string) (all []Index) {
	x := &s.indexes
	x.mu.Lock()
	defer x.mu.Unlock()
	collections := []string{collection}
	if collection == "" {
		collections = slices.Sorted(maps.Keys(x.byCollection))
	}
	for _, name := range collections {
		for _, in := range x.selectFrom(name, false) {
			all = append(all, Index{
				Collection: name, Order: in.order, Enabled: in.enabled, UsedAt: in.usedAt,
				Bytes: in.bytes, Built: in.built,
			})
		}
	}
	return all
}

// IndexMemory returns about how many bytes the declared indexes take. It is safe for concurrent use.
func (s *Store) IndexMemory() (bytes int64) {
	for _, in := range s.Indexes("") {
		bytes += in.Bytes
	}
	return bytes
}

// Indexing reports whether a declared index is being built. It is safe for concurrent use.
func (s *Store) Indexing() bool {
	return slices.ContainsFunc(s.Indexes(""), func(in Index) bool { return !isClosed(in.Built) })
}
