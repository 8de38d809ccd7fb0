package filter

import (
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
)

// maxSliceRows is how many rows a posting keeps in a slice.
const maxSliceRows = 16

// posting is the rows that have one value: at least one.
type posting struct {
	value string // canonical
	rank  rank
	first uint32
	last  uint32
	more  *rows // those after the first; nil if there are none
}

// rows are in a slice while they are few, then in a bitmap.
type rows struct {
	few  []uint32 // ascending
	many *roaring.Bitmap
}

// Estimates of the memory of a roaring bitmap, whose own method takes linear time and omits
// the overhead. Dense bitmaps take less.
const (
	bitmapBytes    = 192
	containerBytes = 64 // for each 65,536 rows
	bitmapRowBytes = 3
)

// add adds a row that is not below the last one. It returns by about how many bytes the
// posting grew.
func (p *posting) add(row uint32) (bytes int64) {
	last := p.last
	if row == last {
		return 0 // an array has this element twice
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
	// Whole words are faster where there is more than a row in every four of them.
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
