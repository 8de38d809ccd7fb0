package dbfile

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// An incremental vacuum removes pages from the end of the file, one at a time. For each page, SQLite
// searches the free list from the start: either for the page itself, if it is free, or for a free page to
// move its content to. The total time is therefore quadratic, unless the list is sorted in the order of
// these searches.

const (
	// minUnsorted is the number of pages that may enter or leave the free list before it is sorted again.
	minUnsorted = 4096
	// maxLeaves is the number of free pages (leaves) that SQLite lists in one trunk page of the free list.
	maxLeaves = (PageSize-8)/4 - 8
)

// FreeOrder estimates how much statements have disturbed the order of the free list.
type FreeOrder struct {
	left     int64 // the number of free pages after the last step of a vacuum
	unsorted int64 // the number of pages that have entered or left the list since it was sorted
}

// NeedsSort reports whether the free list should be sorted again, given its current number of pages. When
// it returns true, it assumes that the caller sorts the list.
func (o *FreeOrder) NeedsSort(free int64) bool {
	o.unsorted += max(free-o.left, o.left-free)
	o.left = free
	if min(o.unsorted, free) < max(minUnsorted, free/16) {
		return false
	}
	o.unsorted = 0
	return true
}

// Vacuumed records how many free pages a step of a vacuum has left.
func (o *FreeOrder) Vacuumed(left int64) { o.left = left }

// PageFunc calls fn with the content of a page, without its checksum. If write is set, fn may change the page.
type PageFunc func(number uint32, write bool, fn func(page []byte)) error

// SortFreeList rewrites the free list of an auto-vacuum file in the order in which a vacuum takes its pages. It writes
// about one page per thousand free pages, and must be the only change in its transaction.
func SortFreeList(withPage PageFunc) error {
	var pages uint32
	if err := withPage(1, false, func(p []byte) { pages = binary.BigEndian.Uint32(p[pageCount:]) }); err != nil {
		return err
	}
	free, trunks, err := walkFreeList(pages, func(number uint32, into []byte) error {
		return withPage(number, false, func(page []byte) { copy(into, page) })
	})
	if err != nil {
		return err
	}
	free.Or(trunks)
	previous, left := uint32(1), free.GetCardinality()
	var group []uint32
	for page := range vacuumOrder(free, pages) {
		group = append(group, page)
		if left--; left > 0 && len(group) <= maxLeaves {
			continue
		}
		slices.Reverse(group) // The page that the vacuum needs last becomes the trunk page, which lists the others.
		if err := appendTrunk(withPage, previous, page, group[1:]); err != nil {
			return err
		}
		previous, group = page, group[:0]
	}
	return nil
}

// vacuumOrder yields each of the given free pages once, in the order in which an incremental vacuum takes
// them from the free list. pages is the size of the database.
func vacuumOrder(free *roaring.Bitmap, pages uint32) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		lowest := free.Iterator()
		for last := pages; lowest.HasNext() && lowest.PeekNext() <= last; last-- {
			page := last
			if !free.Contains(last) {
				if IsPointerMap(last) {
					continue
				}
				page = lowest.Next()
			}
			if !yield(page) {
				return
			}
		}
	}
}

// appendTrunk writes a trunk page that lists the given leaves, and links it to the end of the free list.
// The parameter trunk is the number of that page. previous is the number of the preceding trunk page, or 1
// if there is none.
func appendTrunk(withPage PageFunc, previous, trunk uint32, leaves []uint32) error {
	err := withPage(trunk, true, func(page []byte) {
		clear(page)
		binary.BigEndian.PutUint32(page[trunkCount:], uint32(len(leaves)))
		for i, leaf := range leaves {
			binary.BigEndian.PutUint32(page[trunkLeaves+4*i:], leaf)
		}
	})
	if err != nil {
		return err
	}
	return withPage(previous, true, func(page []byte) {
		if previous == 1 {
			page = page[firstTrunk:]
		}
		binary.BigEndian.PutUint32(page, trunk)
	})
}
