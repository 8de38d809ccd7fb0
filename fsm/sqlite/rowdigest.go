package sqlite

import (
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// An SQL event names the rows that have changed, but not their values. The values reach the stamps through
// record.SQLChanges.Digest, which is the sum of one hash for each written row.

// storesFullText reports whether a table may be the shadow table in which FTS5 keeps the values of its rows. The
// other shadow tables hold indexes, whose writes may depend on caches.
func storesFullText(table string) bool { return strings.HasSuffix(table, "_content") }

// digestChange adds a row that the preupdate hook reports to the digest.
func (l *changeLog) digestChange(u *sqlite3.PreUpdateData) {
	row := record.AppendBytes(l.encodedRow[:0], u.Table)
	row = append(row, byte(u.Op))
	if u.Op == sqlite3.AUTH_DELETE {
		l.digestRow(record.AppendUint(row, uint64(u.OldRowID)))
		return
	}
	row = record.AppendUint(row, uint64(u.NewRowID))
	for column := range u.Count() {
		if value, err := u.New(column); err == nil { // a virtual column has no value
			row = record.AppendSQLValue(row, borrowValue(value))
		}
	}
	l.digestRow(row)
}

// digestTable adds the rows of a table that CREATE TABLE AS has filled, which the hook does not report.
func (l *changeLog) digestTable(table string) error {
	return l.c.queryEach("SELECT * FROM main."+sqlite3.QuoteIdentifier(table), func(s *sqlite3.Stmt) error {
		row := l.encodedRow[:0]
		for column := range s.ColumnCount() {
			row = record.AppendSQLValue(row, borrowValue(s.ColumnValue(column)))
		}
		l.digestRow(row)
		return nil
	})
}

func (l *changeLog) digestRow(row []byte) {
	l.all.Digest += record.Chain(0, row)
	l.encodedRow = reuse(row)
}
