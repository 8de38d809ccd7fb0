package sqlite

import "github.com/ncruces/go-sqlite3"

// fullText holds the cached settings of a full-text table.
type fullText struct {
	// countsRows is true for tables with the option contentless_delete, for which FTS5 stores a row count
	// in each index segment. Rows without tokens create no segment, so FTS5 remembers them in the
	// connection and counts them in a later segment. That would make the stored data depend on the
	// connection, so writer.prepareCommit resets the pending count.
	countsRows bool
}

// prepareFullText loads the settings of every full-text table in the given list, before a statement writes
// to those tables.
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

// loadSettings forces the named full-text table to load its settings, which FTS5 normally does only on the
// first read of the index. The commands 'rebuild' and 'delete-all' store a version number without reading
// first, so the stored number would otherwise depend on whether the connection had used the table before.
func (l *changeLog) loadSettings(name string) (fullText, error) {
	table, ok := l.loaded[name]
	if ok {
		return table, nil
	}
	nothing := "SELECT 1 FROM main." + sqlite3.QuoteIdentifier(name) + `('""')`
	err := l.c.queryEach(nothing, func(*sqlite3.Stmt) error { return nil })
	// Return only failures of the machine. An ordinary SQL error is expected if the virtual table is not an
	// FTS5 table.
	if err != nil && l.c.refusal(err) == nil {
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
