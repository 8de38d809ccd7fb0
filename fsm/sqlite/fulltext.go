package sqlite

import (
	"github.com/ncruces/go-sqlite3"
)

// formatFullTextSettings is the format from which the settings of a full-text table are the
// same on all connections.
const formatFullTextSettings = 8

// loadSettings makes the full-text tables among some read their settings. FTS5 does that only when
// it first reads its index, but 'rebuild' and 'delete-all' write their version number without a
// read. The index would then depend on what the connection has run before.
func (l *changeLog) loadSettings(tables []string) error {
	for _, name := range tables {
		virtual, err := l.isVirtual(name)
		if err != nil {
			return err
		}
		if !virtual || l.loaded[name] {
			continue
		}
		nothing := "SELECT 1 FROM main." + sqlite3.QuoteIdentifier(name) + `('""')`
		err = l.c.queryEach(nothing, func(*sqlite3.Stmt) error { return nil })
		if err != nil && l.c.refusal(err) == nil { // a table of another kind refuses the query
			return err
		}
		if l.loaded == nil {
			l.loaded = map[string]bool{}
		}
		l.loaded[name] = true
	}
	return nil
}
