package vector

import (
	"cmp"
	"fmt"
	"io"
)

// With Config.Deferred, a restore only copies and verifies the files of the collections. A collection is
// loaded later: when a record refers to it, when one of its points may have expired, or when Load is
// called.

// readDeferred reads a collection from a snapshot without loading it. It copies and verifies the collection's
// vectors.bin, and skips the graph files.
func (x *Restore) readDeferred(rc *restored, r io.Reader) error {
	err := x.readFile(rc, r, func(r io.Reader) error {
		return rc.scan(r, func(f *frame, _ extent) error {
			if f.expiresAt != 0 {
				rc.earliest = min(cmp.Or(rc.earliest, f.expiresAt), f.expiresAt)
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	rc.deferred = true
	return cmp.Or(rc.data.file.close(), skip(r, rc.graphs...))
}

// Deferred returns the name, dimension, metric and number of points of each collection that is not loaded
// yet, in no particular order. Only the writer may call it.
func (s *Store) Deferred() (all []Info) {
	for _, rc := range s.deferred {
		all = append(all, Info{Name: rc.c.name, Dim: rc.c.dim, Metric: rc.c.metric, Live: rc.c.stats.live})
	}
	return all
}

// Load loads the named collection if its loading was deferred. The writer must call it between log entries,
// with readers locked out.
func (s *Store) Load(name string) error {
	defer s.end()
	s.load(name)
	return s.loadErr
}

// loadExpired loads the deferred collections that may have expired points.
func (s *Store) loadExpired(now int64) {
	for name, rc := range s.deferred {
		if rc.earliest != 0 && int64(rc.earliest) <= now {
			s.load(name)
		}
	}
}

// load loads the named collection if its loading was deferred. An error is stored in s.loadErr, for Flush
// or Load to return.
func (s *Store) load(name string) {
	rc := s.deferred[name]
	if rc == nil {
		return
	}
	delete(s.deferred, name)
	s.begin()
	file := s.openFile(rc.c.directory, fileName, rc.header, rc.size)
	opened, err := s.files.acquire(file)
	if err == nil {
		s.NewRestore().setFile(rc, file)
		err = rc.read(io.NewSectionReader(opened, 0, rc.size))
		s.files.release(file)
	}
	if err != nil {
		s.loadErr = fmt.Errorf("vector: load %s: %w", name, err)
		return
	}
	rc.c.data.Store(rc.data)
	s.addCollection(rc.c)
}
