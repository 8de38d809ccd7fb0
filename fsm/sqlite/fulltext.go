package sqlite

import (
	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
)

// formatFullTextSettings is the format from which what a full-text table stores does not depend on
// what the connection has run before.
const formatFullTextSettings = 8

// fullText is what the writer knows of a virtual table whose settings it has loaded.
type fullText struct {
	// countsRows is set for contentless_delete. FTS5 then stores the number of rows in each segment.
	// Rows without a token make no segment, and stay in the connection's count until a rollback.
	countsRows bool
}

// prepareFullText is called before a statement that may write some tables.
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

// loadSettings makes a full-text table read its settings. FTS5 does that only when it first reads its
// index, but 'rebuild' and 'delete-all' write their version number without a read.
func (l *changeLog) loadSettings(name string) (fullText, error) {
	table, ok := l.loaded[name]
	if ok {
		return table, nil
	}
	nothing := "SELECT 1 FROM main." + sqlite3.QuoteIdentifier(name) + `('""')`
	err := l.c.queryEach(nothing, func(*sqlite3.Stmt) error { return nil })
	if err != nil && l.c.refusal(err) == nil { // a table of another kind refuses the query
		return table, err
	}
	// FTS5 accepts any prefix of an option.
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

// formatFullTextCounters is the format from which a record cannot see the counters that FTS5 keeps for a connection.
const formatFullTextCounters = 9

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

// hidingCounters returns a wrapper of a method of FTS5 that would reveal what the connection has run before, or nil
// for other functions. The column with the name of the table returns the serial number of the cursor, and the
// query '*reads' returns the number of pages that were read.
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
