package sqlite

import (
	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
)

// fullText holds the cached settings of a full-text table.
type fullText struct {
	// countsRows is true for tables with the option contentless_delete, for which FTS5 stores a row count
	// in each segment. Rows without tokens create no segment, so they stay in the connection's pending
	// count until a rollback resets it.
	countsRows bool
}

// prepareFullText loads the settings of the full-text tables among tables, before a statement writes to
// them.
func (l *changeLog) prepareFullText(tables []string) error {
	for _, name := range tables {
		virtual, err := l.isVirtual(name)
		if err != nil {
			return err
		}
		if !virtual {
			continue
		}
		table, err := l.loadSettings(name)
		if err != nil {
			return err
		}
		l.rowsCounted = l.rowsCounted || table.countsRows
	}
	return nil
}

// loadSettings forces the named full-text table to load its settings. FTS5 normally loads them on the first
// read of the index, but the commands 'rebuild' and 'delete-all' write a version number without reading
// first.
func (l *changeLog) loadSettings(name string) (fullText, error) {
	table, ok := l.loaded[name]
	if ok {
		return table, nil
	}
	nothing := "SELECT 1 FROM main." + sqlite3.QuoteIdentifier(name) + `('""')`
	err := l.c.queryEach(nothing, func(*sqlite3.Stmt) error { return nil })
	if err != nil && l.c.refusal(err) == nil { // A refusal is expected if the virtual table is not an FTS5 table.
		return table, err
	}
	// Search for a prefix of contentless_delete, because FTS5 accepts abbreviated option names.
	option := "SELECT 1 FROM sqlite_schema WHERE sql LIKE '%contentl%' AND name = " + sqlite3.Quote(name)
	err = l.c.queryEach(option, func(*sqlite3.Stmt) error {
		table.countsRows = true
		return nil
	})
	if err != nil {
		return table, err
	}
	if l.loaded == nil {
		l.loaded = map[string]fullText{}
	}
	l.loaded[name] = table
	return table, nil
}

// Offsets and constants of FTS5.
const (
	tableGlobal   = 24 // Fts5FullTable.pGlobal
	globalNextID  = 32 // Fts5Global.iNextId
	globalCursors = 52 // Fts5Global.pCsr
	cursorPlan    = 24 // Fts5Cursor.ePlan
	cursorSpecial = 64 // Fts5Cursor.iSpecial

	planSpecial = 3 // FTS5_PLAN_SPECIAL
)

// registerFullText adds FTS5. The module draws a random prefix for the values of fts5_locale(), which has to be
// the same in all connections.
func (c *conn) registerFullText() error {
	c.host.reseed(0)
	defer c.host.unseed()
	return fts5.Register(c.db)
}

// hidingCounters wraps the FTS5 methods that expose per-connection counters, which differ between nodes. It
// returns nil for other functions. There are two such counters: the hidden column that is named after the
// table returns the cursor's serial number, and the query '*reads' returns the number of pages read.
func (h *host) hidingCounters(name string, entry any) any {
	if call, ok := entry.(func(int32, int32) int32); ok && name == "_fts5OpenMethod" {
		return func(table, out int32) int32 {
			global := h.get32(uint32(table) + tableGlobal)
			if h.hidesCounters && h.get32(global+globalCursors) == 0 {
				h.put64(int32(global+globalNextID), 0)
			}
			return call(table, out)
		}
	}
	if call, ok := entry.(func(int32, int32, int32, int32, int32) int32); ok && name == "_fts5FilterMethod" {
		return func(cursor, plan, text, n, args int32) int32 {
			rc := call(cursor, plan, text, n, args)
			if h.hidesCounters && h.get32(uint32(cursor)+cursorPlan) == planSpecial {
				h.put64(cursor+cursorSpecial, 0)
			}
			return rc
		}
	}
	return nil
}
