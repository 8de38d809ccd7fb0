package vector

import (
	"cmp"
	"runtime/debug"
	"slices"
	"unsafe"
)

// All vectors are stored in files, but searches are faster if the vectors are also resident in memory. The
// node sets a budget for resident vectors, which varies with the size of its other data and is divided
// among the collections. Each collection keeps the vectors of its earliest rows resident.

// SetResident sets how many bytes of vectors stay in memory. The maintainer evicts or loads
// vectors accordingly.
func (s *Store) SetResident(bytes int64) {
	s.resident.Store(bytes)
	s.maintainer.wake()
}

// Evict is like SetResident(0), but evicts the vectors itself before it returns, instead of leaving that to
// the maintainer, which may be busy.
func (s *Store) Evict() error {
	s.resident.Store(0)
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.active {
		r := c.reader(c.stats.newest, 0)
		r.file.residentBytes.Store(0)
		for _, chunk := range r.chunks {
			if r.evictable(chunk) {
				if err := chunk.evict(r.file); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// evictable reports whether the vectors of a chunk are in memory, although searches do not need them there.
func (r *Reader) evictable(c *chunk) bool {
	encoded := c.full(r.index.covered) || c.codes.Load() != nil
	return encoded && c.extents != nil && c.vectors.Load() != nil
}

// vectorBytes returns the memory needed for the vectors of the given number of rows.
func (t *table) vectorBytes(rows uint32) int64 { return 4 * int64(rows) * int64(t.stride) }

// isResident reports whether the vectors of a chunk stay in memory.
func (t *table) isResident(c *chunk) bool {
	return t.vectorBytes(c.first) < t.file.residentBytes.Load()
}

// partlyOnDisk reports whether the vectors exceed their memory budget.
func (t *table) partlyOnDisk() bool { return t.vectorBytes(t.rows) > t.file.residentBytes.Load() }

// minGarbage is the amount of garbage, in bytes, that justifies a forced garbage collection.
const minGarbage = 32 << 20

// addGarbage records that a graph build has left about this many bytes of garbage, so that the maintainer
// returns them to the operating system. Searches of a collection that is partly on disk need that memory as
// page cache, but allocate too little for the runtime to return it soon.
func (k *maintainer) addGarbage(bytes int64) {
	k.garbage.Add(bytes)
	k.wake()
}

// releaseGarbage returns unused memory to the operating system if bytes is at least minGarbage.
func (k *maintainer) releaseGarbage(bytes int64) {
	if bytes >= minGarbage {
		debug.FreeOSMemory()
		k.garbage.Add(-bytes)
	}
}

// shareMemory divides the budget for resident vectors equally among the active collections. Whatever a
// small collection does not need goes to the larger collections. Settled collections keep the vectors that they have.
func (k *maintainer) shareMemory(all []*collection) {
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	size := func(c *collection) int64 {
		t := &c.data.Load().published
		return t.vectorBytes(t.rows)
	}
	slices.SortFunc(all, func(a, b *collection) int { return cmp.Compare(size(a), size(b)) })
	left := max(k.s.resident.Load()-k.s.settled.resident, 0)
	for i, c := range all {
		part := left / int64(len(all)-i)
		c.data.Load().file.residentBytes.Store(part)
		left -= min(part, size(c))
	}
}

// adjustResidency evicts or loads the float32 vectors of a chunk according to the memory budget. The
// chunk's rows must already have been quantized.
func (k *maintainer) adjustResidency(c *collection, d *data, r *Reader, chunk *chunk) error {
	if r.file.residentBytes.Load() == 0 {
		d.reloadSlab = nil // What is left of the slab would keep its evicted vectors alive.
	}
	inMemory := chunk.vectors.Load() != nil
	switch {
	case chunk.extents == nil || inMemory == r.isResident(chunk):
		return nil
	case inMemory:
		return k.withDirectory(c, func() error { return chunk.evict(d.file) })
	}
	number, _ := chunkOf(chunk.first)
	vectors, read := d.reloadSlab.take(number, r.stride), r.Rows()
	for i := range chunk.points {
		first, err := read(chunk.first + uint32(i))
		if err != nil {
			return err
		}
		copy(vectors[i*r.stride:], unsafe.Slice(first, r.stride))
	}
	chunk.vectors.Store(&vectors[0])
	return nil
}
