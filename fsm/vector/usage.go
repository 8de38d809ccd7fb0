package vector

import "unsafe"

// idBytes is the approximate memory of an entry of data.ids.
const idBytes = 40

// Memory estimates the memory used by the collection's rows and graphs. It excludes the cached metadata
// indexes.
func (r *Reader) Memory() int64 {
	size := r.rowMemory()
	for _, g := range r.index.graphs {
		size += g.Bytes()
	}
	return size
}

// memory estimates the memory used by the collection's rows and metadata indexes. It excludes the graphs.
func (r *Reader) memory() int64 {
	return r.rowMemory() + r.metadata.Bytes() + r.metadata.vocabulary.Bytes()
}

func (r *Reader) rowMemory() int64 {
	size := r.text + idBytes*int64(r.live)
	for _, c := range r.chunks {
		rows := int64(len(c.points))
		if c.vectors.Load() != nil {
			size += 4 * rows * int64(r.stride)
		}
		size += rows * int64(unsafe.Sizeof(point{})+unsafe.Sizeof(c.scale[0])+unsafe.Sizeof(c.died[0]))
		size += 8*int64(len(c.norm)) + int64(len(c.extents))*int64(unsafe.Sizeof(extent{}))
		if expires := c.expires.Load(); expires != nil {
			size += 8 * rows
		}
		if codes := c.codes.Load(); codes != nil {
			size += int64(len(codes.bytes))
		}
	}
	return size
}

// OffHeapBytes returns the memory of the graphs that is outside the Go heap.
func (s *Store) OffHeapBytes() uint64 {
	var size int64
	for _, c := range s.maintainer.collections() {
		for _, g := range c.data.Load().index.Load().graphs {
			size += g.OffHeapBytes()
		}
	}
	return uint64(size)
}
