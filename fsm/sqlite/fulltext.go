package sqlite

import (
	"github.com/ncruces/go-sqlite3"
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
