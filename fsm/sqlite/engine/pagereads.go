package engine

import (
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
)

// PageReads describes what statements have read from the main database. As long as the schema and these pages stay the
// same, the statements read the same data, because SQLite finds each page through a page that it has read before.
type PageReads struct {
	Pages *roaring.Bitmap
	// Pragma is true if a statement has used a table-valued pragma function. Pragmas can read the database's header and
	// the state of the connection without fetching a page.
	Pragma bool
}

// RecordReads calls run, and returns what its statements have read. No statement may have an open cursor.
func (h *Host) RecordReads(run func()) PageReads {
	// FTS5 keeps the structure of an index between statements, and reads it again only if the data version has changed.
	version := h.follow(dbDatabases, databaseTree) + treeDataVersion
	h.put32(version, h.get32(version)+1)

	h.reads.pager = h.mainPager()
	defer h.reads.clear()
	run()
	slices.Sort(h.reads.pages)
	return PageReads{Pages: roaring.BitmapOf(h.reads.pages...), Pragma: h.reads.pragma}
}

// A readRecorder collects the reads of RecordReads. A join fetches the same pages millions of times, so each fetch must
// cost no more than the test of a bit.
type readRecorder struct {
	pager  uint32   // the address of the main database's pager during RecordReads, and otherwise 0
	pages  []uint32 // without duplicates
	seen   []uint64 // has a bit for each element of pages; it is reused, and takes 32 KiB for each GiB of the database
	pragma bool
}

func (r *readRecorder) isActive() bool { return r.pager != 0 }

func (r *readRecorder) add(page uint32) {
	word, bit := int(page/64), uint64(1)<<(page%64)
	if word >= len(r.seen) {
		r.seen = append(r.seen, make([]uint64, word+1-len(r.seen))...)
	}
	if r.seen[word]&bit == 0 {
		r.seen[word] |= bit
		r.pages = append(r.pages, page)
	}
}

func (r *readRecorder) clear() {
	for _, page := range r.pages {
		r.seen[page/64] = 0
	}
	*r = readRecorder{seen: r.seen}
}

// recordingReads wraps entry, an element of the engine's function table, so that RecordReads notices its calls. It
// returns nil if the function reads nothing from the database.
func (h *Host) recordingReads(name string, entry any) any {
	switch call := entry.(type) {
	case func(int32, int32, int32, int32) int32:
		if name == "_getPageNormal" || name == "_getPageMMap" {
			return func(pager, number, out, flags int32) int32 {
				if uint32(pager) == h.reads.pager {
					h.reads.add(uint32(number))
					h.notePageOfSeeks()
				}
				return call(pager, number, out, flags)
			}
		}
	case func(int32, int32, int32, int32, int32) int32:
		if name == "_pragmaVtabFilter" {
			return func(cursor, plan, text, n, args int32) int32 {
				if h.reads.isActive() {
					h.reads.pragma = true
				}
				return call(cursor, plan, text, n, args)
			}
		}
	}
	return nil
}

// noteRead is called before a file is read at the given offset. Unless the pages have checksums, SQLite reads long
// values directly from the file, without fetching their pages from the pager.
func (h *Host) noteRead(file int32, offset int64) {
	if h.reads.isActive() && uint32(file) == h.mainFile {
		h.reads.add(pageAt(offset))
	}
}

// pageAt returns the number of the page that contains the given offset of the database file.
func pageAt(offset int64) uint32 { return uint32(offset/dbfile.PageSize) + 1 }
