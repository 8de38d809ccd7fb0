package state

import "slices"

const (
	// A repacking pass starts once the items replaced or deleted since the last pass amount to
	// minRepackBytes plus a quarter of the store's memory.
	minRepackBytes = 2 << 20
	// repackNodes is how many nodes of each B-tree one call of Step copies.
	repackNodes = 256
	// minNodeItems is the minimum number of items in a B-tree node.
	minNodeItems = 31
)

// Repacker frees items that the B-trees of a Store no longer contain but still keep alive.
//
// When a B-tree node is split, both halves share one array. If one half later moves to a new array, the
// shared array still points to that half's items, even after they are replaced. So a few small keys can
// retain many large values. To free them, a Repacker passes over the trees and copies every node to an
// array of its own.
type Repacker struct {
	store    *Store
	released int64 // the value of Size.Released when the last pass began
	passing  bool
	next     int      // the item position at which the pass continues in each tree
	indexes  []*index // the built indexes that the pass has not finished yet
}

// NewRepacker returns a Repacker of s.
func NewRepacker(s *Store) *Repacker { return &Repacker{store: s, released: s.size.Released()} }

// Released returns a counter that grows by the size of each item that is replaced or deleted.
func (s Size) Released() int64 { return s.Written - s.Items }

// Step performs a bounded part of a repacking pass, if a pass is running or due. The writer calls it after
// Commit, while still holding the lock that excludes readers.
func (r *Repacker) Step() {
	if !r.passing && !r.begin() {
		return
	}
	items, expiry := r.store.items, r.store.expiry.byDeadline
	end := min(r.next+repackNodes*minNodeItems, items.Len())
	for ; r.next < end; r.next += minNodeItems {
		items.Unshare(r.next)
		expiry.Unshare(r.next)
		r.indexes = slices.DeleteFunc(r.indexes, func(in *index) bool {
			return !in.entries.Unshare(r.next)
		})
	}
	if r.passing = r.next < items.Len(); !r.passing {
		r.indexes = nil
	}
}

// begin starts a pass if one is due.
func (r *Repacker) begin() bool {
	s := r.store
	if s.size.Released()-r.released < minRepackBytes+s.Memory()/4 {
		return false
	}
	r.released, r.passing, r.next = s.size.Released(), true, 0
	// The copies are discarded. Taking them marks the trees as copy-on-write, so that Unshare copies each
	// node that it visits.
	s.Copy()
	s.expiry.byDeadline.Copy()
	s.indexes.mu.Lock()
	defer s.indexes.mu.Unlock()
	r.indexes = slices.DeleteFunc(s.indexes.all(), func(in *index) bool { return !in.isBuilt() })
	for _, in := range r.indexes {
		in.entries.Copy()
	}
	return true
}
