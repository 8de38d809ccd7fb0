package sqlite

// pageEntryBytes is the approximate memory that an in-memory database needs for each page beside its content.
const pageEntryBytes = 64

// Memory returns the memory that the store cannot give up, as of the last commit. heap is the size of an in-memory
// database, and outside is the memory of the writing connection, which is not part of Go's heap. Memory is safe for
// concurrent use.
func (s *Store) Memory() (heap, outside int64) { return s.heapBytes.Load(), s.writerBytes.Load() }

// countMemory updates the results of Memory. The writer must have begun its transaction.
func (s *Store) countMemory() {
	s.writerBytes.Store(s.w.c.host.Memory())
	if s.location.memory != "" {
		s.heapBytes.Store(s.w.growth.usedAtStart * (pageSize + pageEntryBytes))
	}
}
