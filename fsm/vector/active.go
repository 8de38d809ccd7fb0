package vector

import (
	"maps"
	"slices"
)

// A store may have very many small collections. Background work and memory measurements therefore visit only the
// active collections. A collection becomes active when it is changed or restored. It settles once the maintainer
// finds it too small for codes and graphs, with no vacuum due. The memory of a settled collection cannot change, so
// the store keeps only the sum.

// activate makes the maintainer visit c. The caller must hold s.mu.
func (s *Store) activate(c *collection) {
	s.settled.subtract(c.settled)
	c.settled = usage{}
	s.active[c] = struct{}{}
}

// forget removes a dropped collection from the active collections and from the sum. The caller must hold s.mu.
func (s *Store) forget(c *collection) {
	s.settled.subtract(c.settled)
	delete(s.active, c)
}

// activeCollections returns the active collections, in no particular order.
func (s *Store) activeCollections() []*collection {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.active))
}

// settle ends the visits to c, unless c may need work before its next change.
func (s *Store) settle(c *collection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, active := s.active[c]; !active {
		return // The collection was dropped, or replaced by a restore.
	}
	r, index := c.reader(c.stats.newest, 0), c.data.Load().index.Load()
	small := int(r.rows) < min(minTrain, s.cfg.MinGraphRows) && index.covered == 0 && len(index.graphs) == 0
	if _, requested := c.maintenance.pending(); !small || requested || r.wasteful() {
		return
	}
	c.settled = c.usage()
	s.settled.add(c.settled)
	delete(s.active, c)
}
