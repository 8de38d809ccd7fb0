package state

import "slices"

const (
	// minRepackBytes and a quarter of the store's memory must be replaced or deleted before a pass.
	minRepackBytes = 2 << 20
	// repackNodes is how many nodes of each tree a step copies.
	repackNodes = 256
	// minNodeItems is how many items a node of the trees has at least.
	minNodeItems = 31
)

// Repacker frees items that the trees of a Store no longer contain, but keep alive. The two halves of
// a node that was split share one array. When one half moves to another array, its items stay in
// the first, even after they are replaced. So a few small keys can retain many large values. A pass
// over the trees copies every node to an array of its own.
type Repacker struct {
	store    *Store
	released int64 // see Size.Released, when the last pass began
	passing  bool
	next     int      // the position of the pass in all trees
	indexes  []*index // that the pass has not finished; built ones
}

// NewRepacker returns a Repacker of s.
func NewRepacker(s *Store) *Repacker { return &Repacker{store: s, released: s.size.Released()} }

// Released grows by the size of each item that is replaced or deleted.
func (s Size) Released() int64 { return s.Written - s.Items }

// Step does a limited part of a pass, if one is due. The writer calls it after Commit, while readers
// are still excluded.
func (r *Repacker) Step() {
	if !r.passing && !r.begin() {
		return
	}
	items, expiry := r.store.items, r.store.expiry.byDeadline
	end := min(r.next+repackNodes*minNodeItems, items.Len())
	for ; r.next < end; r.next += minNodeItems {
		items.GetAtMut(r.next)
		expiry.GetAtMut(r.next)
		r.indexes = slices.DeleteFunc(r.indexes, func(in *index) bool {
			_, more := in.entries.GetAtMut(r.next)
			return !more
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
	// From now on, the trees copy each node that is accessed for a change.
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
