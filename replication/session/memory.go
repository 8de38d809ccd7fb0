package session

// Memory estimates how many bytes the stored results use.
func (s *Table) Memory() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(s.cost)
}
