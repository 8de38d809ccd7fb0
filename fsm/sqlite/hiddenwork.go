package sqlite

import (
	"bytes"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A single VM step can do a lot of work: count(*) walks a whole table, reading a column after a long value
// visits all pages of that value, an operator compares or copies a long value, and a virtual table searches
// its index. This file estimates such hidden work and charges it to the request's quota, so that an
// expensive request is recognized as slow and runs in the background. Except for commandSteps, the hidden
// work does not count toward the hard limit maxSteps.

const (
	// stepsPerPage is the cost of reading a page that may not be cached.
	stepsPerPage = 16
	// writtenScanFactor multiplies the VM steps of a statement that reads and writes the same table, as a
	// substitute for counting its page reads. Those reads cannot be told apart from reads of free pages,
	// whose number differs between nodes. The factor assumes that a scan takes at least three steps per
	// page.
	writtenScanFactor = stepsPerPage / 3
)

// Constants of SQLite and its virtual tables.
const (
	sharedPager = 0 // offset of BtShared.pPager
	getReadOnly = 2 // PAGER_GET_READONLY
	rtreeByID   = 1 // the number of the R*Tree query plan that looks up a row by its id

	cursorTable     = 0  // offset of sqlite3_vtab_cursor.pVtab
	tableConfig     = 12 // offset of Fts5Table.pConfig
	configContent   = 36 // offset of Fts5Config.eContent
	externalContent = 2  // FTS5_CONTENT_EXTERNAL
)

// hiddenWork selects the kinds of work within a VM step that the meter counts.
type hiddenWork struct {
	virtual      bool // count searches of virtual tables
	pages        bool
	commands     bool   // count FTS5 commands toward maxSteps; see commandSteps
	scansWritten bool   // the statement reads a table that it also writes; see writtenScanFactor
	program      uint32 // the address of the statement whose operands are counted, or 0
}

// hiddenWorkOf returns which kinds of work within VM steps are counted for s. Page reads are counted only
// if their number is the same on all nodes. It usually is, because the B-trees have the same shape
// everywhere. Page reads are not counted if s uses the schema table, which contains page numbers, or a
// virtual table, which has caches.
func (w *writer) hiddenWorkOf(s *statement) (hiddenWork, error) {
	counts := hiddenWork{virtual: true, commands: true}
	if s.schema {
		return counts, nil
	}
	counts.program, counts.pages = s.program, true
	for _, table := range slices.Concat(s.readsFrom, s.writes) {
		virtual, err := w.log.isVirtual(table)
		if err != nil {
			return counts, err
		}
		if virtual || strings.HasPrefix(syntax.FoldName(table), "sqlite_") {
			counts.pages = false
		}
	}
	for _, table := range w.log.mayWrite { // Do not use s.writes, which includes shadow tables on some nodes only.
		counts.scansWritten = counts.scansWritten || slices.Contains(s.readsFrom, table)
	}
	return counts, nil
}

// progressCost returns the cost to charge to q for the last progressSteps steps of the outermost statement.
// Individual operators cannot be observed, so it assumes that every step copies the longest value in any
// register.
func (h *host) progressCost(q *quota) int {
	counts := &h.meter.counts
	perStep := 1
	if counts.scansWritten {
		perStep = writtenScanFactor
	}
	if counts.program != 0 {
		perStep += q.operands.charge(h.longestRegister(counts.program))
	}
	return progressSteps * perStep
}

// rewritesTable reports whether a statement reads whole tables to change the schema or an index.
func (s *statement) rewritesTable() bool {
	word := syntax.FirstWord(s.SQL())
	return word == "REINDEX" || word == "ANALYZE" || len(s.alters) > 0
}

// countingHiddenWork wraps entry, an element of the engine's function table, so that its page reads or
// index searches are counted. It returns nil if the function does neither.
func (h *host) countingHiddenWork(name string, entry any) any {
	switch call := entry.(type) {
	case func(int32, int32, int32, int32) int32:
		switch name {
		case "_getPageNormal":
			return func(pager, number, out, flags int32) int32 {
				// Free pages do not count, because they differ between nodes.
				if h.meter.counts.pages && (flags&getReadOnly != 0 || h.isPointerMap(uint32(number))) {
					h.spendPage(uint32(pager))
				}
				return call(pager, number, out, flags)
			}
		case "_fts5UpdateMethod":
			return func(table, n, args, row int32) int32 {
				command := h.isIndexCommand(n, args)
				if command && !(h.maySearch() && h.mayCommand(n, args)) {
					return resultInterrupt
				}
				h.meter.commanded = h.meter.commanded || command
				return call(table, n, args, row)
			}
		}
	case func(int32, int32, int32, int32, int32) int32:
		if isSearch := h.searchTest(name); isSearch != nil {
			return func(cursor, plan, text, n, args int32) int32 {
				if isSearch(cursor, plan, text, n) && !h.maySearch() {
					return resultInterrupt
				}
				return call(cursor, plan, text, n, args)
			}
		}
	}
	return nil
}

// searchTest returns a predicate for the xFilter method with the given name, or nil if that method is not
// metered. The predicate receives the arguments of xFilter, and reports whether the call may do far more
// work than the number of returned rows suggests.
func (h *host) searchTest(name string) func(cursor, plan, text, n int32) bool {
	switch name {
	case "_fts5FilterMethod":
		return func(cursor, _, text, _ int32) bool {
			config := h.get32(h.get32(uint32(cursor)+cursorTable) + tableConfig)
			if h.get32(config+configContent) == externalContent {
				return true // The external content may be an arbitrarily expensive view.
			}
			plan, _, _ := bytes.Cut(h.env.Memory.Buf[uint32(text):], []byte{0})
			return text != 0 && bytes.ContainsAny(plan, "MLG") // MATCH, LIKE, GLOB
		}
	case "_rtreeFilter", "_geopolyFilter":
		return func(_, plan, _, n int32) bool { return plan != rtreeByID && n > 0 }
	case "_fts5VocabFilterMethod", "_pragmaVtabFilter":
		return func(_, _, _, _ int32) bool { return true }
	}
	return nil
}

// isIndexCommand reports whether the n arguments of an xUpdate call contain an FTS5 command other than
// 'delete'. The command is the second-to-last argument. Comparing lengths suffices, because no other
// command has the length of 'delete'.
func (h *host) isIndexCommand(n, args int32) bool {
	if n < 2 {
		return false
	}
	length := h.lengthOf(h.get32(uint32(args + 4*(n-2))))
	return length != 0 && length != len("delete")
}

// commandSteps is the flat cost, in VM steps, of an FTS5 command that processes a whole index, such as
// 'optimize'. Charging a flat cost lets the command finish on an index of any size, but still limits how
// often one request can run it.
const commandSteps = maxSteps / 200

// mayCommand charges commandSteps if the arguments of an xUpdate call contain an FTS5 command that
// processes the whole index. It reports whether the statement may continue.
func (h *host) mayCommand(n, args int32) bool {
	if !h.meter.counts.commands {
		return true
	}
	value := h.get32(uint32(args + 4*(n-2)))
	text := h.env.Memory.Buf[h.get32(value+valueBytes):][:h.get32(value+valueLength)]
	name, _, _ := bytes.Cut(text, []byte{0})
	switch syntax.FoldName(string(name)) {
	case "optimize", "rebuild", "integrity-check", "merge":
		return h.spend(commandSteps)
	}
	return true
}

// maySearch reports whether a virtual table is allowed to start a search whose cost cannot be measured. If
// the request runs under a quota, such a search uses up the whole quota, so that the request counts as slow
// and runs in the background instead.
func (h *host) maySearch() bool {
	if !h.meter.counts.virtual {
		return true
	}
	h.meter.hiddenSteps += quickSteps + 1
	return h.spend(0)
}

// spendPage charges for one page read, unless the page belongs to a temporary table or is read by a nested
// statement.
func (h *host) spendPage(pager uint32) {
	if h.inOutermostStatement() && pager == h.follow(dbDatabases, databaseTree, treeShared, sharedPager) {
		h.meter.hiddenSteps += stepsPerPage
		h.spend(0)
	}
}

// isPointerMap reports whether page is a pointer map. In an auto-vacuum file, SQLite skips over a long value by
// reading pointer maps instead of the value's overflow pages.
func (h *host) isPointerMap(page uint32) bool { return h.shrinking && dbfile.IsPointerMap(page) }
