package state

// itemMemory is about how many more bytes an item takes in memory than in a snapshot, for its header and
// its slot in the B-tree.
const itemMemory = 36

// Memory returns the approximate heap size of the items in bytes. It must not run concurrently with Commit.
func (s *Store) Memory() int64 {
	rounding := s.size.Items / 16 // The allocator rounds each item up to a size class.
	return s.size.Items + rounding + itemMemory*int64(s.items.Len())
}
