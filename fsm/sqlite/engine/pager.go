package engine

import (
	"unsafe"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
)

// This build of SQLite lacks the virtual table sqlite_dbpage, so this file calls the underlying pager
// functions directly. If a later build lacks one of these functions, the program fails to link.

//go:linkname pagerGet github.com/ncruces/go-sqlite3-wasm/v6.(*Module)._getPageNormal
func pagerGet(engine unsafe.Pointer, pager, number, out, flags int32) int32

//go:linkname pagerWrite github.com/ncruces/go-sqlite3-wasm/v6.(*Module)._sqlite3PagerWrite
func pagerWrite(engine unsafe.Pointer, page int32) int32

//go:linkname pagerRelease github.com/ncruces/go-sqlite3-wasm/v6.(*Module)._sqlite3PagerUnref
func pagerRelease(engine unsafe.Pointer, page int32)

// WithPage calls fn with the content of a page, without its checksum. A write transaction must be open. If write is
// set, fn may change the page as part of that transaction. fn must neither retain the page nor call the engine.
func (h *Host) WithPage(number uint32, write bool, fn func(page []byte)) error {
	out := h.env.Xsqlite3_malloc(4)
	if out == 0 {
		return sqlite3.NOMEM
	}
	defer h.env.Xsqlite3_free(out)
	engine, pager := unsafe.Pointer(h.env.Module), h.mainPager()
	if rc := pagerGet(engine, int32(pager), int32(number), out, 0); rc != 0 {
		return sqlite3.ExtendedErrorCode(rc)
	}
	page := h.get32(uint32(out))
	defer pagerRelease(engine, int32(page))
	if write {
		if rc := pagerWrite(engine, int32(page)); rc != 0 {
			return sqlite3.ExtendedErrorCode(rc)
		}
	}
	fn(h.env.Memory.Buf[h.get32(page+cachedData):][:dbfile.PageSize-8])
	return nil
}

// mainPager returns the address of the main database's pager.
func (h *Host) mainPager() uint32 {
	return h.follow(dbDatabases, databaseTree, treeShared, sharedPager)
}

// UsedPages returns how many pages of the database are in use. It must be called within
// a transaction.
func (h *Host) UsedPages() int64 {
	at := h.follow(dbDatabases, databaseTree, treeShared, sharedPage1, pageData)
	if at == 0 {
		return 0 // there is no transaction
	}
	return dbfile.UsedPages(h.env.Memory.Buf[at:])
}
