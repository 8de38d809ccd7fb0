package sqlite

import (
	"github.com/RoaringBitmap/roaring/v2"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
)

// dirtyPages tracks the pages that the next snapshot has to copy.
type dirtyPages struct {
	uncommitted roaring.Bitmap  // zero-based indexes of the pages written since the last commit
	committed   roaring.Bitmap  // zero-based indexes of the pages committed since the last snapshot
	chunks      map[uint32]bool // the snapshot chunks that contain the committed pages
}

// add records a write to the page with the given number.
func (d *dirtyPages) add(page uint32) { d.uncommitted.Add(page - 1) }

// commit marks the uncommitted pages as committed, and returns how many there were.
func (d *dirtyPages) commit() (count uint64) {
	for pages := d.uncommitted.Iterator(); pages.HasNext(); {
		d.chunks[pages.Next()/dbfile.ChunkPages] = true
	}
	count = d.uncommitted.GetCardinality()
	d.committed.Or(&d.uncommitted)
	d.uncommitted.Clear()
	return count
}

// handOver passes the committed pages to the copy that the given image will update, and forgets them.
func (d *dirtyPages) handOver(to *dbfile.Copy, image *dbfile.Image) {
	to.MarkDirty(image, &d.committed)
	d.committed.Clear()
	clear(d.chunks)
}
