package vector

import (
	"cmp"
	"slices"
	"unsafe"
)

// All vectors are in files, but searches are faster with those that are in memory. The
// node says how much memory there is for them, which changes with its other data. It is
// shared by the collections. Each has the vectors of its first rows in memory.

// SetResident sets how many bytes of vectors stay in memory. The maintenance drops the
// others, or reads them into memory again.
func (s *Store) SetResident(bytes int64) {
	s.resident.Store(bytes)
	s.maintainer.wake()
}

// Evict is SetResident(0), but returns only when the vectors have been dropped. It does not
// wait for the maintenance, which may be busy.
func (s *Store) Evict() error {
	s.resident.Store(0)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.collections {
		r := c.reader(c.stats.newest, 0)
		r.file.kept.Store(0)
		for _, chunk := range r.chunks {
			encoded := chunk.full(r.index.covered) || chunk.codes.Load() != nil
			if encoded && chunk.places != nil && chunk.vectors.Load() != nil {
				if err := chunk.drop(r.file); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// Resident returns how many bytes of vectors are in memory that could be read from files.
func (s *Store) Resident() (size int64) {
	for _, c := range s.maintainer.collections() {
		_, r := s.maintainer.current(c)
		for _, chunk := range r.chunks {
			if chunk.places != nil && chunk.vectors.Load() != nil {
				size += r.vectorBytes(uint32(len(chunk.points)))
			}
		}
	}
	return size
}

// vectorBytes returns how much memory the vectors of some rows take.
func (t *table) vectorBytes(rows uint32) int64 { return 4 * int64(rows) * int64(t.stride) }

// keeps reports whether the vectors of a chunk stay in memory.
func (t *table) keeps(c *chunk) bool { return t.vectorBytes(c.first) < t.file.kept.Load() }

// shareMemory divides the memory for vectors: all collections may use the same, and what
// small ones do not need is for the others.
func (k *maintainer) shareMemory(all []*collection) {
	k.s.mu.Lock()
	defer k.s.mu.Unlock()
	size := func(c *collection) int64 {
		t := &c.data.Load().published
		return t.vectorBytes(t.rows)
	}
	slices.SortFunc(all, func(a, b *collection) int { return cmp.Compare(size(a), size(b)) })
	left := k.s.resident.Load()
	for i, c := range all {
		part := left / int64(len(all)-i)
		c.data.Load().file.kept.Store(part)
		left -= min(part, size(c))
	}
}

// settle drops the vectors of a chunk from memory or reads them again, if necessary. The
// chunk must have codes.
func (k *maintainer) settle(c *collection, d *data, r *Reader, chunk *chunk) error {
	inMemory := chunk.vectors.Load() != nil
	switch {
	case chunk.places == nil || inMemory == r.keeps(chunk):
		return nil
	case inMemory:
		return k.withFolder(c, func() error { return chunk.drop(d.file) })
	}
	number, _ := chunkOf(chunk.first)
	vectors, read := d.back.take(number, r.stride), r.Rows()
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
