package doc

import (
	"unsafe"

	"github.com/kissvdb/kissvdb/internal/alloc"
)

const (
	// collectionBytes is the approximate memory of a collection's entry in Index.collections and of its slices.
	collectionBytes = 64
	// Compact rebuilds a segment if replaced documents take at least 1/compactShare of it.
	compactShare = 32
	// compactSegments is the number of segments that one call of Compact rebuilds at most.
	compactSegments = 8
)

// Memory returns the approximate heap size of the rows in bytes, and the size of the replaced documents that dead
// rows keep alive. Neither includes the cached indexes. It must not run concurrently with changes to the index.
func (x *Index) Memory() (rows, replaced int64) {
	x.collections.Scan(func(name string, c *collection) bool {
		rows += collectionBytes + alloc.Size(len(name)) + alloc.Size(int(unsafe.Sizeof(*c)))
		for _, s := range c.segments {
			rows += alloc.Size(int(unsafe.Sizeof(*s))) + int64(cap(s.rows))*int64(unsafe.Sizeof(row{}))
			replaced += int64(s.deadBytes + s.dead*int(unsafe.Sizeof(*row{}.item)))
		}
		return true
	})
	return rows, replaced
}

// Compact frees replaced documents earlier than writes do, at the price of the cached indexes of their segments. It
// does a bounded amount of work, beginning with the collection from, and returns the argument for the next call. A
// pass begins and ends with "". The caller must hold the lock that excludes readers and Replace.
func (x *Index) Compact(from string) (next string) {
	rebuilt := 0
	x.collections.Ascend(from, func(name string, c *collection) bool {
		for s := c.wasteful(); s != nil; s = c.wasteful() {
			if rebuilt++; rebuilt > compactSegments {
				next = name
				return false
			}
			c.rebuildSegment(s)
		}
		return true
	})
	return next
}

// wasteful returns a segment that Compact should rebuild, or nil if there is none.
func (c *collection) wasteful() *segment {
	for _, s := range c.segments {
		if s.dead > 0 && s.deadBytes >= s.bytes/compactShare {
			return s
		}
	}
	return nil
}
