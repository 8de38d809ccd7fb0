package watch

import (
	"math/bits"

	"github.com/RoaringBitmap/roaring/v2"
)

const (
	// buckets is the number of classes into which an index divides the pages.
	buckets = 4096
	// blockSlots is the number of watches in a block, which is the number of bits in a word.
	blockSlots = 64
)

// An index finds the watches that contain any of the pages of a commit. It has one bit for each watch and bucket of pages,
// so a watch takes 512 bytes however many pages it has, and one word rules out 64 watches. Only the watches that share
// a bucket with the commit are compared page by page.
type index struct {
	blocks []*block
	free   []int // the unused slots
}

// A block has the watches of blockSlots consecutive slots.
type block struct {
	watches [blockSlots]*Watch
	// Bit i of readers[b] is set if watches[i] has a page in bucket b.
	readers [buckets]uint64
}

func (x *index) add(w *Watch) {
	if len(x.free) == 0 {
		for i := range blockSlots {
			x.free = append(x.free, len(x.blocks)*blockSlots+i)
		}
		x.blocks = append(x.blocks, new(block))
	}
	last := len(x.free) - 1
	w.slot, x.free = x.free[last], x.free[:last]
	b, i := x.blocks[w.slot/blockSlots], w.slot%blockSlots
	b.watches[i] = w
	for _, bucket := range bucketsOf(w.pages) {
		b.readers[bucket] |= 1 << i
	}
}

func (x *index) remove(w *Watch) {
	b, i := x.blocks[w.slot/blockSlots], w.slot%blockSlots
	b.watches[i] = nil
	for _, bucket := range bucketsOf(w.pages) {
		b.readers[bucket] &^= 1 << i
	}
	x.free = append(x.free, w.slot)
	if len(x.free) == len(x.blocks)*blockSlots && len(x.blocks) > 1 {
		*x = index{}
	}
}

// affectedBy returns the watches that have a page which c may have written.
func (x *index) affectedBy(c changes) (affected []*Watch) {
	if c.unknown {
		return x.all()
	}
	if len(c.pages) == 0 || len(x.free) == len(x.blocks)*blockSlots {
		return nil
	}
	written := roaring.BitmapOf(c.pages...)
	writtenBuckets := bucketsOf(written)
	for _, b := range x.blocks {
		var candidates uint64
		for _, bucket := range writtenBuckets {
			candidates |= b.readers[bucket]
		}
		for ; candidates != 0; candidates &= candidates - 1 {
			if w := b.watches[bits.TrailingZeros64(candidates)]; w.pages.Intersects(written) {
				affected = append(affected, w)
			}
		}
	}
	return affected
}

func (x *index) all() (watches []*Watch) {
	for _, b := range x.blocks {
		for _, w := range b.watches {
			if w != nil {
				watches = append(watches, w)
			}
		}
	}
	return watches
}

// bucketsOf returns the distinct buckets of the given pages.
func bucketsOf(pages *roaring.Bitmap) []uint16 {
	var seen [buckets]bool
	distinct := make([]uint16, 0, min(pages.GetCardinality(), buckets))
	pages.Iterate(func(page uint32) bool {
		if bucket := page % buckets; !seen[bucket] {
			seen[bucket] = true
			distinct = append(distinct, uint16(bucket))
		}
		return len(distinct) < buckets
	})
	return distinct
}
