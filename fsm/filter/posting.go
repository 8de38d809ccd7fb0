package filter

import (
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
)

// maxSliceRows is how many rows a posting keeps in a slice.
const maxSliceRows = 16

// posting is the non-empty set of rows that have a particular value.
type posting struct {
	value string // the value in canonical form
	rank  rank
	first uint32
	last  uint32
	more  *rows // the rows after first, or nil if there are none
}

// rows is a set of rows. It uses a slice for up to maxSliceRows rows, and a bitmap for more.
type rows struct {
	few  []uint32 // rows in ascending order
	many *roaring.Bitmap
}

// These constants estimate the memory of a roaring bitmap. The library's own estimate takes linear time and
// omits the overhead. Dense bitmaps use less than estimated.
const (
	bitmapBytes    = 192
	containerBytes = 64 // one container covers 65,536 rows
	bitmapRowBytes = 3
)

// add adds row, which must not be less than p.last. It returns the approximate number of bytes by which the
// posting grew.
func (p *posting) add(row uint32) (bytes int64) {
	last := p.last
	if row == last {
		// The row is already present, because its array contains this element twice.
		return 0
	}
	p.last = row
	if p.more == nil {
		p.more = &rows{few: []uint32{row}}
		return int64(unsafe.Sizeof(rows{})) + 8
	}
	m := p.more
	if m.many != nil {
		m.many.Add(row)
		if row>>16 != last>>16 {
			return containerBytes
		}
		return bitmapRowBytes
	}
	before := cap(m.few)
	if len(m.few) < maxSliceRows {
		m.few = append(m.few, row)
		return int64(cap(m.few)-before) * 4
	}
	m.many = roaring.BitmapOf(m.few...)
	m.many.Add(row)
	m.few = nil
	return bitmapBytes + containerBytes*int64(min(row>>16-p.first>>16, maxSliceRows))
}

// all yields the rows in ascending order.
func (p *posting) all(yield func(row uint32) bool) {
	if !yield(p.first) || p.more == nil {
		return
	}
	if p.more.many != nil {
		p.more.many.Iterate(yield)
	}
	for _, row := range p.more.few {
		if !yield(row) {
			return
		}
	}
}

// count returns the number of rows.
func (p *posting) count() int {
	switch {
	case p.more == nil:
		return 1
	case p.more.many != nil:
		return 1 + int(p.more.many.GetCardinality())
	}
	return 1 + len(p.more.few)
}

// appendRange appends the rows in [from, to) to dst, in ascending order.
func (p *posting) appendRange(dst []uint32, from, to uint32) []uint32 {
	add := func(row uint32) {
		if from <= row && row < to {
			dst = append(dst, row)
		}
	}
	add(p.first)
	if p.more == nil {
		return dst
	}
	for _, row := range p.more.few {
		add(row)
	}
	if p.more.many != nil {
		it := p.more.many.Iterator()
		for it.AdvanceIfNeeded(from); it.HasNext() && it.PeekNext() < to; {
			dst = append(dst, it.Next())
		}
	}
	return dst
}

// addTo sets the posting's rows below n in dst, which is sized for n.
func (p *posting) addTo(dst Bitmap, n uint32, scratch *Bitmap) {
	if p.first >= n {
		return
	}
	dst.Set(p.first)
	switch {
	case p.more == nil:
	case p.more.many != nil:
		p.more.addMany(dst, n, scratch)
	default:
		for _, row := range p.more.few {
			if row >= n {
				return
			}
			dst.Set(row)
		}
	}
}

func (r *rows) addMany(dst Bitmap, n uint32, scratch *Bitmap) {
	// Merging whole 64-bit words is faster than setting single bits if there is more than one row per four
	// words.
	if words := r.many.DenseSize(); r.many.GetCardinality() > words/4 {
		*scratch = scratch.sized(uint32(words * 64))
		r.many.WriteDenseTo(*scratch)
		dst.Or(*scratch)
		dst.trim(n)
		return
	}
	r.many.Iterate(func(row uint32) bool {
		if row >= n {
			return false
		}
		dst.Set(row)
		return true
	})
}
