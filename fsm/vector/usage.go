package vector

import (
	"unsafe"

	"github.com/kissvdb/kissvdb/internal/alloc"
)

// These are the approximate sizes, in bytes, of what cannot be measured directly.
const (
	idBytes         = 40   // an entry of data.ids
	deadlineBytes   = 48   // an entry of collection.deadlines
	collectionBytes = 2100 // a collection without rows, with its file and its directory
	linkBytes       = 150  // the links of a node in a graph
)

// Memory estimates the memory used by the collection's rows and graphs. It excludes the cached metadata
// indexes.
func (r *Reader) Memory() int64 {
	size := r.rowMemory()
	for _, g := range r.index.graphs {
		size += g.Bytes()
	}
	return size
}

// Footprint estimates how much of Go's heap the collection needs, however short memory is. Unlike Memory, it
// excludes the vectors that can be evicted. It includes the links of rows that still wait for a graph, because
// writes can be far ahead of the builds.
func (r *Reader) Footprint() int64 {
	size, waiting := r.rowMemory(), int64(r.live)
	for _, c := range r.chunks {
		if r.evictable(c) {
			size -= r.chunkVectorBytes(c)
		}
	}
	if r.slab != nil {
		size += 4 * int64(slabValues(r.stride)-maxChunk*r.stride) // The newest chunk keeps its whole slab alive.
	}
	for _, g := range r.index.graphs {
		size += g.Bytes() - g.OffHeapBytes()
		waiting -= int64(g.Len())
	}
	if cfg := r.collection.cfg; !cfg.NoIndex && int(r.live) >= cfg.MinGraphRows {
		size += linkBytes * max(waiting, 0)
	}
	return size
}

// memory estimates the memory used by the collection's rows and metadata indexes. It excludes the graphs.
func (r *Reader) memory() int64 {
	return r.rowMemory() + r.metadata.Bytes() + r.metadata.vocabulary.Bytes()
}

func (r *Reader) rowMemory() int64 {
	size := collectionBytes + r.textHeap + idBytes*int64(r.live) + 4*int64(len(r.recycled))
	for _, c := range r.chunks {
		rows := int64(len(c.points))
		size += alloc.Size(int(unsafe.Sizeof(*c)))
		if c.vectors.Load() != nil {
			size += r.chunkVectorBytes(c)
		}
		size += rows * int64(unsafe.Sizeof(point{})+unsafe.Sizeof(c.scale[0])+unsafe.Sizeof(c.died[0]))
		size += 8*int64(len(c.norm)) + int64(len(c.extents))*int64(unsafe.Sizeof(extent{}))
		if expires := c.expires.Load(); expires != nil {
			size += (8 + deadlineBytes) * rows
		}
		if codes := c.codes.Load(); codes != nil {
			size += int64(len(codes.bytes))
		}
	}
	return size
}

// chunkVectorBytes returns the memory that the vectors of a chunk take while they are not evicted.
func (r *Reader) chunkVectorBytes(c *chunk) int64 { return alloc.Size(4 * len(c.points) * r.stride) }

// usage holds the memory and the disk space of one or more collections, in bytes.
type usage struct {
	memory    int64 // see Store.Memory
	footprint int64 // see Store.Footprint
	offHeap   int64 // see Store.OffHeapBytes
	resident  int64 // see Store.Resident
	disk      int64 // see Store.DiskBytes
}

func (u *usage) add(v usage) {
	u.memory += v.memory
	u.footprint += v.footprint
	u.offHeap += v.offHeap
	u.resident += v.resident
	u.disk += v.disk
}

func (u *usage) subtract(v usage) {
	u.add(usage{-v.memory, -v.footprint, -v.offHeap, -v.resident, -v.disk})
}

// usage measures the committed data of c. The caller must hold Store.mu.
func (c *collection) usage() usage {
	r := c.reader(c.stats.newest, 0)
	u := usage{memory: r.Memory(), footprint: r.Footprint(), disk: r.bytes}
	for _, g := range c.data.Load().index.Load().graphs {
		u.offHeap += g.OffHeapBytes()
		u.disk += g.Bytes()
	}
	for _, chunk := range r.chunks {
		if chunk.extents != nil && chunk.vectors.Load() != nil {
			u.resident += r.vectorBytes(uint32(len(chunk.points)))
		}
	}
	return u
}

// usage measures all collections.
func (s *Store) usage() usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	total := s.settled
	for c := range s.active {
		total.add(c.usage())
	}
	return total
}

// Memory returns the sum of Reader.Memory over all collections. It waits for the writer, so the caller must not
// hold the lock for readers.
func (s *Store) Memory() int64 { return s.usage().memory }

// Footprint is like Memory, for Reader.Footprint.
func (s *Store) Footprint() int64 { return s.usage().footprint }

// OffHeapBytes returns the memory of the graphs that is outside the Go heap.
func (s *Store) OffHeapBytes() uint64 { return uint64(s.usage().offHeap) }

// Resident returns the size of the vectors in memory that could be evicted.
func (s *Store) Resident() int64 { return s.usage().resident }
