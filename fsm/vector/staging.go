package vector

// begin excludes the maintainer until the entry is committed or aborted.
func (s *Store) begin() {
	if !s.locked {
		s.mu.Lock()
		s.locked = true
	}
}

func (s *Store) end() {
	if s.locked {
		s.locked = false
		s.mu.Unlock()
	}
}

// latest returns a collection, including changes by earlier records of the entry.
func (s *Store) latest(name []byte) (*collection, bool) {
	if len(s.staged) > 0 {
		if c, ok := s.staged[string(name)]; ok {
			return c, c != nil
		}
	}
	if len(s.deferred) > 0 {
		s.load(string(name))
	}
	c, ok := s.collections[string(name)]
	return c, ok
}

// Flush writes the staged changes to the files. It must be called before Commit.
// Readers need not be excluded.
func (s *Store) Flush() error {
	for _, c := range s.touched {
		if err := c.data.Load().file.flush(); err != nil {
			return err
		}
	}
	return s.loadErr
}

// Commit makes the staged changes visible. The caller excludes readers.
func (s *Store) Commit() {
	if !s.locked {
		return
	}
	for _, c := range s.touched {
		d := c.data.Load()
		c.replaceDeadlines(d)
		d.commit()
		s.scheduleExpiry(c)
		c.stats = c.stagedStats
		c.maintenance.setWritten()
	}
	for name, c := range s.staged {
		if c == nil {
			delete(s.collections, name)
		} else {
			s.collections[name] = c
		}
	}
	for _, c := range s.dropped {
		s.unscheduleExpiry(c)
		s.maintainer.drop(c)
	}
	if len(s.touched) > 0 {
		s.maintainer.wake()
	}
	clear(s.staged)
	clear(s.touched)
	clear(s.dropped)
	s.touched, s.dropped, s.saved = s.touched[:0], s.dropped[:0], nil
	s.end()
}

// Abort releases the store after an error. It can then only be closed.
func (s *Store) Abort() { s.end() }
