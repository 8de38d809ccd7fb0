package vector

// begin locks s.mu, which keeps background work from changing the collections until the current log entry
// is committed or aborted.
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

// latest returns the named collection, taking the staged changes of the current log entry into account.
func (s *Store) latest(name []byte) (*collection, bool) {
	if len(s.staged) > 0 {
		if c, ok := s.staged[string(name)]; ok {
			return c, c != nil
		}
	}
	if len(s.deferred) > 0 {
		s.load(string(name))
	}
	return s.collections.Get(string(name))
}

// Flush writes the staged changes to the files. It must be called before Commit, and may run concurrently
// with readers.
func (s *Store) Flush() error {
	for _, c := range s.touched {
		if err := c.data.Load().file.flush(); err != nil {
			return err
		}
	}
	return s.loadErr
}

// Commit makes the staged changes visible. The caller must lock out readers.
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
		s.activate(c)
	}
	for name, c := range s.staged {
		if c == nil {
			s.collections.Delete(name)
		} else {
			s.collections.Set(name, c)
		}
	}
	for _, c := range s.dropped {
		s.unscheduleExpiry(c)
		s.forget(c)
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

// Abort releases the store's lock after a fatal error. Afterward, only Close may be called.
func (s *Store) Abort() { s.end() }
