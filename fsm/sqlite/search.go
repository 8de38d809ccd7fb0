package sqlite

import (
	"bytes"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// One step can search a lot: count(*) walks a table, a column behind a long value is reached through
// all pages of that value, an operator compares or copies it, and a virtual table searches its index.
// The quota of a request counts this work too, so that it moves to a lane. The limit of steps does not.

// formatSearchQuota is the format from which it does.
const formatSearchQuota = 8

const (
	// stepsPerPage is the cost of reading a page that may not be cached.
	stepsPerPage = 16
	// writtenScanFactor multiplies the steps of a statement that reads a table that it writes. The pages
	// of that table cannot be counted, because SQLite reads them like free pages. A scan takes at least
	// three steps for each.
	writtenScanFactor = stepsPerPage / 3
)

// Constants of SQLite and its virtual tables.
const (
	sharedPager = 0 // offset of BtShared.pPager
	getReadOnly = 2 // PAGER_GET_READONLY
	rtreeByID   = 1 // the plan of an R*Tree that finds a row by its id

	cursorTable     = 0  // offset of sqlite3_vtab_cursor.pVtab
	tableConfig     = 12 // offset of Fts5Table.pConfig
	configContent   = 36 // offset of Fts5Config.eContent
	externalContent = 2  // FTS5_CONTENT_EXTERNAL
)

// searches is which searches the meter counts.
type searches struct {
	virtual      bool // of virtual tables
	pages        bool
	commands     bool   // of FTS5, for the limit of steps; see commandSteps
	scansWritten bool   // see writtenScanFactor
	program      uint32 // the compiled statement, whose operands count; 0 = they do not
}

// searchesOf returns what the quota counts of a statement. Reads of pages are the same on all nodes,
// because their B-trees have the same shape. That is not so for the schema table, which holds page
// numbers, and for virtual tables, which have caches.
func (w *writer) searchesOf(s *statement) (searches, error) {
	counts := searches{virtual: true, commands: true}
	if s.schema {
		return counts, nil
	}
	counts.program, counts.pages = s.program(), true
	for _, table := range slices.Concat(s.readsFrom, s.writes) {
		virtual, err := w.log.isVirtual(table)
		if err != nil {
			return counts, err
		}
		if virtual || strings.HasPrefix(syntax.FoldName(table), "sqlite_") {
			counts.pages = false
		}
	}
	for _, table := range w.log.mayWrite { // s.writes has shadow tables on some nodes
		counts.scansWritten = counts.scansWritten || slices.Contains(s.readsFrom, table)
	}
	return counts, nil
}

// progressCost returns what the last progressSteps of the outermost statement count for its quota.
// Operators cannot be observed, so each step is taken to move the longest value in a register.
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

// searching returns a wrapper of an engine function that counts its search, or nil if it has none.
func (h *host) searching(name string, entry any) any {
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

// searchTest takes the name of an xFilter. It returns a function that tells by the cursor, the plan,
// its text and the number of its arguments whether the work is out of proportion to the returned rows.
func (h *host) searchTest(name string) func(cursor, plan, text, n int32) bool {
	switch name {
	case "_fts5FilterMethod":
		return func(cursor, _, text, _ int32) bool {
			config := h.get32(h.get32(uint32(cursor)+cursorTable) + tableConfig)
			if h.get32(config+configContent) == externalContent {
				return true // it can be any view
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

// isIndexCommand takes the arguments of xUpdate, and reports whether they are a command of FTS5 other
// than 'delete', the only one of its length. The command is the last but one.
func (h *host) isIndexCommand(n, args int32) bool {
	if n < 2 {
		return false
	}
	length := h.lengthOf(h.get32(uint32(args + 4*(n-2))))
	return length != 0 && length != len("delete")
}

// commandSteps is the cost of an FTS5 command that processes a whole index. Its real work is not limited,
// so that a large index can be maintained, but a request cannot repeat it without end.
const commandSteps = maxSteps / 200

// mayCommand takes the arguments of an xUpdate that is a command, and counts it.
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

// maySearch reports whether a virtual table may do work that nothing measures. If not, the quota is
// used up.
func (h *host) maySearch() bool {
	if !h.meter.counts.virtual {
		return true
	}
	h.meter.searched += quickSteps + 1
	return h.spend(0)
}

// spendPage counts a read, unless it is of a temporary table or of an inner statement.
func (h *host) spendPage(pager uint32) {
	if h.inOutermostStatement() && pager == h.follow(dbDatabases, databaseTree, treeShared, sharedPager) {
		h.meter.searched += stepsPerPage
		h.spend(0)
	}
}
