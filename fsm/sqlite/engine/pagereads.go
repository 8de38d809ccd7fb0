package engine

import (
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

	h.reads = &PageReads{Pages: roaring.New()}
	defer func() { h.reads = nil }()
	run()
	return *h.reads
}

// recordingReads wraps entry, an element of the engine's function table, so that RecordReads notices its calls. It
// returns nil if the function reads nothing from the database.
func (h *Host) recordingReads(name string, entry any) any {
	switch call := entry.(type) {
	case func(int32, int32, int32, int32) int32:
		if name == "_getPageNormal" || name == "_getPageMMap" {
			return func(pager, number, out, flags int32) int32 {
				if h.reads != nil && uint32(pager) == h.mainPager() {
					h.reads.Pages.Add(uint32(number))
				}
				return call(pager, number, out, flags)
			}
		}
	case func(int32, int32, int32, int32, int32) int32:
		if name == "_pragmaVtabFilter" {
			return func(cursor, plan, text, n, args int32) int32 {
				if h.reads != nil {
					h.reads.Pragma = true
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
	if h.reads != nil && uint32(file) == h.mainFile {
		h.reads.Pages.Add(pageAt(offset))
	}
}

// pageAt returns the number of the page that contains the given offset of the database file.
func pageAt(offset int64) uint32 { return uint32(offset/dbfile.PageSize) + 1 }
