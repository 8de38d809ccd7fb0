package state

import (
	"iter"
	"math/bits"
)

// Run describes a file of items in key order. It has the items of a range of keys that were written in a range of
// intervals; see Item.interval.
type Run struct {
	Bytes int64 // the size of the items
	Dead  Mask  // the items that a restore must skip

	items        int
	last         []byte // the last key
	since, until uint32 // the intervals of the run's generation; until is excluded
	// checked is the value of tombstones.tail at a time when Dead marked all deleted items.
	checked uint64
}

// Mask has one bit for each item of a run, beginning with the lowest bit of the first byte.
type Mask []byte

func (m Mask) has(i int) bool { return i/8 < len(m) && m[i/8]&(1<<(i%8)) != 0 }

func (m Mask) count() (n int) {
	for _, b := range m {
		n += bits.OnesCount8(b)
	}
	return n
}

func (r *Run) add(item *Item) {
	r.items++
	r.Bytes += item.size()
	r.last = append(r.last[:0], item.Key()...)
}

// compareAge returns 0 if item belongs to the generation of r, a negative number if r is older, and a positive number
// if r is newer.
func (r *Run) compareAge(item *Item) int {
	switch {
	case r.until <= item.interval:
		return -1
	case r.since > item.interval:
		return 1
	}
	return 0
}

func (r *Run) endsBefore(item *Item) bool { return r.items == 0 || string(r.last) < item.Key() }

// Divisible reports whether r has several items.
func (r *Run) Divisible() bool { return r.items > 1 }

// HasDead reports whether r has items that are neither live nor marked as dead.
func (r *Run) HasDead(live Live) bool { return live.Items+r.Dead.count() < r.items }

// MayRevive reports whether r may contain a deleted item whose tombstone has been evicted. A restore would bring such
// an item back, so the run must be rewritten or passed to MarkDead.
func (f *Frozen) MayRevive(r Run) bool { return f.tombstones.evicted > r.checked }

// Generation returns the items that belong to the generation of r, in key order.
func (f *Frozen) Generation(r Run) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		f.items.Scan(func(item *Item) bool { return r.compareAge(item) != 0 || yield(item) })
	}
}

// Survivors returns the live items among stored, which are the items of r.
func (f *Frozen) Survivors(r Run, stored iter.Seq[*Item]) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		for item := range stored {
			if f.isLive(r, item) && !yield(item) {
				return
			}
		}
	}
}

func (f *Frozen) isLive(r Run, stored *Item) bool {
	current, found := f.items.Get(stored)
	return found && r.compareAge(current) == 0
}

// MarkDead returns r with all replaced and deleted items marked as dead. stored are the items of r.
func (f *Frozen) MarkDead(r Run, stored iter.Seq[*Item]) Run {
	r.Dead, r.checked = nil, f.tombstones.tail
	i := 0
	for item := range stored {
		if i%8 == 0 {
			r.Dead = append(r.Dead, 0)
		}
		if !f.isLive(r, item) {
			r.Dead[i/8] |= 1 << (i % 8)
		}
		i++
	}
	return r
}

// RunEncoder encodes one run.
type RunEncoder struct {
	Run    Run // describes the items that were added
	blocks blockWriter
}

// NewRunEncoder returns an encoder for live items of the given generation. It passes their blocks to emit.
func (f *Frozen) NewRunEncoder(generation Run, emit func(block []byte) error) *RunEncoder {
	e := &RunEncoder{
		Run:    Run{since: generation.since, until: generation.until, checked: f.tombstones.tail},
		blocks: blockWriter{emit: emit},
	}
	e.blocks.begin(blockItems)
	return e
}

// Add adds an item, whose key must be greater than the previous key. It returns false after an error.
func (e *RunEncoder) Add(item *Item) bool {
	e.Run.add(item)
	return e.blocks.addItem(item)
}

// Flush emits the last block, and returns the first error.
func (e *RunEncoder) Flush() error {
	e.blocks.flush()
	return e.blocks.err
}
