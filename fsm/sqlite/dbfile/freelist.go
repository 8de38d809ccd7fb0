package dbfile

import (
	"encoding/binary"
	"fmt"
	"os"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// SQLite lists its free pages in a chain of trunk pages, and calls the listed pages leaves. It never uses
// the content of a leaf, and a page of zeros has a valid checksum. The leaves can therefore be turned into
// holes in a sparse file, and older releases can still use that file.

// The offsets of the free list in SQLite's file format.
const (
	firstTrunk  = 32 // the offset of the first trunk's page number in page 1
	trunkCount  = 4  // the offset of the leaf count in a trunk page
	trunkLeaves = 8
)

var errFreeList = fmt.Errorf("the list of free pages: %w", sqlite3.CORRUPT)

// readFreeList stores the leaf pages of the database's free list in i.free.
func (i *Image) readFreeList() error {
	leaves, _, err := walkFreeList(i.pages, func(number uint32, page []byte) error {
		_, err := i.read(page, number-1)
		return err
	})
	if err == nil {
		i.free = *leaves
	}
	return err
}

// walkFreeList returns the leaf and trunk pages of the free list. pages is the size of the database, and
// read copies the page with a given number into a buffer.
func walkFreeList(pages uint32, read func(uint32, []byte) error) (leaves, trunks *roaring.Bitmap, _ error) {
	page := make([]byte, PageSize)
	if err := read(1, page); err != nil {
		return nil, nil, err
	}
	number := func(at uint32) uint32 { return binary.BigEndian.Uint32(page[at:]) }
	leaves, trunks = roaring.New(), roaring.New()
	total := number(freeCount)
	for trunk := number(firstTrunk); trunk != 0; trunk = number(0) {
		if trunk > pages || !trunks.CheckedAdd(trunk) {
			return nil, nil, errFreeList
		}
		if err := read(trunk, page); err != nil {
			return nil, nil, err
		}
		if number(trunkCount) > (PageSize-trunkLeaves)/4 {
			return nil, nil, errFreeList
		}
		for n := range number(trunkCount) {
			leaves.Add(number(trunkLeaves + 4*n))
		}
	}
	if leaves.OrCardinality(trunks) != uint64(total) || leaves.Rank(pages) != leaves.GetCardinality() {
		return nil, nil, errFreeList
	}
	return leaves, trunks, nil
}

// PunchFreePages turns the free pages of the database file at path into holes. The last checkpoint must have
// been complete, so that neither a reader nor crash recovery needs the former content of those pages. No
// checkpoint may run during the call.
func PunchFreePages(path string) error {
	f, err := durable.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	i := &Image{db: f, pages: uint32(info.Size() / PageSize)}
	if err := i.readFreeList(); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	for pages := i.free.Iterator(); pages.HasNext(); {
		first, n := pages.Next(), uint32(1)
		for ; pages.HasNext() && pages.PeekNext() == first+n; n++ {
			pages.Next()
		}
		if err := durable.PunchHole(f, int64(first-1)*PageSize, int64(n)*PageSize); err != nil {
			return err
		}
	}
	return nil
}
