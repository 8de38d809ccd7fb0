package watch

import (
	"math/bits"
	"slices"
)

const (
	// buckets is the number of classes into which an index divides the pages and keys.
	buckets = 4096
	// blockSlots is the number of watches in a block, which is the number of bits in a word.
	blockSlots = 64
)

// An index finds the watches that a commit may affect. It has one bit for each watch and bucket, so a watch takes
// 512 bytes however many pages or keys it has, and one word rules out 64 watches. Only the watches that share a bucket with
// the commit are compared in detail.
type index struct {
	blocks []*block
	free   []int // the unused slots
}

// A block has the watches of blockSlots consecutive slots.
type block struct {
	watches [blockSlots]*Watch
	// Bit i of readers[b] is set if watches[i] waits for a page or a key in bucket b.
	readers [buckets]uint64
}

func (x *index) isEmpty() bool { return len(x.free) == len(x.blocks)*blockSlots }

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
	for _, bucket := range w.buckets() {
		b.readers[bucket] |= 1 << i
	}
}

func (x *index) remove(w *Watch) {
	b, i := x.blocks[w.slot/blockSlots], w.slot%blockSlots
	b.watches[i] = nil
	for _, bucket := range w.buckets() {
		b.readers[bucket] &^= 1 << i
	}
	x.free = append(x.free, w.slot)
	if x.isEmpty() && len(x.blocks) > 1 {
		*x = index{}
	}
}

// affectedBy returns the watches that wait for a page or a key of c, which must be indexed.
func (x *index) affectedBy(c changes) (affected []*Watch) {
	if c.unknown {
		return x.all()
	}
	if len(c.written) == 0 || x.isEmpty() {
		return nil
	}
	writtenBuckets := bucketsOf(c.set.Iterate)
	for _, b := range x.blocks {
		var candidates uint64
		for _, bucket := range writtenBuckets {
			candidates |= b.readers[bucket]
		}
		for ; candidates != 0; candidates &= candidates - 1 {
			if w := b.watches[bits.TrailingZeros64(candidates)]; w.awaits(c) {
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

// awaits reports whether c has a page or a key that w waits for. A watch waits for its pages first, and then for its keys.
func (w *Watch) awaits(c changes) bool {
	if w.pages != nil {
		return c.hasPage(w.pages)
	}
	return c.hasKey(w.keys)
}

// buckets returns the distinct buckets of the pages or the keys that w waits for.
func (w *Watch) buckets() []uint16 {
	if w.pages != nil {
		return bucketsOf(w.pages.Iterate)
	}
	return bucketsOf(slices.Values(w.keys))
}

// bucketsOf returns the distinct buckets of the given pages or keys.
func bucketsOf[T ~uint32](all func(yield func(T) bool)) []uint16 {
	var seen [buckets / 64]uint64
	distinct := make([]uint16, 0, 16)
	for number := range all {
		bucket := uint16(number % buckets)
		if word, bit := &seen[bucket/64], uint64(1)<<(bucket%64); *word&bit == 0 {
			*word |= bit
			distinct = append(distinct, bucket)
		}
		if len(distinct) == buckets {
			break
		}
	}
	return distinct
}
