package storage

// Memory returns the size of the cached entries.
func (s *Log) Memory() (bytes int64) {
	s.recent.mu.RLock()
	defer s.recent.mu.RUnlock()
	for i := range s.recent.entries {
		bytes += int64(cap(s.recent.entries[i].Data))
	}
	return bytes
}
