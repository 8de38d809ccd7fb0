package state

// itemMemory is about how much memory an item takes beside its size in a snapshot: its header, and
// its place in the tree.
const itemMemory = 36

// Memory returns about how many bytes of the heap the items take. The caller excludes Commit.
func (s *Store) Memory() int64 {
	rounding := s.size.Items / 16 // to the allocator's size classes
	return s.size.Items + rounding + itemMemory*int64(s.items.Len())
}
