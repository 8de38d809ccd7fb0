package engine

import (
	"bytes"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A single VM step can do a lot of work: count(*) walks a whole table, reading a column after a long value
// visits all pages of that value, an operator compares or copies a long value, and a virtual table searches
// its index. This file estimates such hidden work and charges it to the request's quota, so that an
// expensive request is recognized as slow and runs in the background. Except for the commands of FTS5, the hidden
// work does not count toward the hard limit on a record's steps.

// StepsPerPage is the cost, in VM steps, of reading a page that may not be cached.
const StepsPerPage = 16

// HiddenWork selects the kinds of work within a VM step that the meter counts.
type HiddenWork struct {
	Virtual      bool    // count searches of virtual tables
	Pages        bool    // count page reads
	Commands     bool    // count FTS5 commands in Meter.Steps; see Limits.CommandSteps
	ScansWritten bool    // the statement reads a table that it also writes
	Program      Program // the statement whose operands are counted, or 0
}

// countingHiddenWork wraps entry, an element of the engine's function table, so that its page reads or
// index searches are counted. It returns nil if the function does neither.
func (h *Host) countingHiddenWork(name string, entry any) any {
	switch call := entry.(type) {
	case func(int32, int32, int32, int32) int32:
		switch name {
		case "_getPageNormal":
			return func(pager, number, out, flags int32) int32 {
				// Free pages do not count, because they differ between nodes.
				if h.Meter.Counts.Pages && (flags&getReadOnly != 0 || h.IsPointerMap(uint32(number))) {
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
				h.Meter.Commanded = h.Meter.Commanded || command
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
func (h *Host) searchTest(name string) func(cursor, plan, text, n int32) bool {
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
func (h *Host) isIndexCommand(n, args int32) bool {
	if n < 2 {
		return false
	}
	length := h.lengthOf(h.get32(uint32(args + 4*(n-2))))
	return length != 0 && length != len("delete")
}

// mayCommand charges Limits.CommandSteps if the arguments of an xUpdate call contain an FTS5 command that
// processes the whole index. It reports whether the statement may continue.
func (h *Host) mayCommand(n, args int32) bool {
	if !h.Meter.Counts.Commands {
		return true
	}
	value := h.get32(uint32(args + 4*(n-2)))
	text := h.env.Memory.Buf[h.get32(value+valueBytes):][:h.get32(value+valueLength)]
	name, _, _ := bytes.Cut(text, []byte{0})
	switch syntax.FoldName(string(name)) {
	case "optimize", "rebuild", "integrity-check", "merge":
		return h.Spend(h.limits.CommandSteps)
	}
	return true
}

// maySearch reports whether a virtual table is allowed to start a search whose cost cannot be measured. If
// the request runs under a quota, such a search uses up the whole quota, so that the request counts as slow
// and runs in the background instead.
func (h *Host) maySearch() bool {
	if !h.Meter.Counts.Virtual {
		return true
	}
	h.Meter.HiddenSteps += h.limits.SearchSteps
	return h.Spend(0)
}

// spendPage charges for one page read, unless the page belongs to a temporary table or is read by a nested
// statement.
func (h *Host) spendPage(pager uint32) {
	if h.InOutermostStatement() && pager == h.mainPager() {
		h.Meter.HiddenSteps += StepsPerPage
		h.Spend(0)
	}
}

// IsPointerMap reports whether page is a pointer map. In an auto-vacuum file, SQLite skips over a long value by
// reading pointer maps instead of the value's overflow pages.
func (h *Host) IsPointerMap(page uint32) bool { return h.Shrinking && dbfile.IsPointerMap(page) }
