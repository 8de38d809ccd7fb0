package session

// Memory returns about how many bytes the results take.
func (s *Table) Memory() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(s.cost)
}
