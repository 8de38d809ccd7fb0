package sqlite

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// An SQL event identifies the changed rows, but omits their values. So that nodes can still compare the
// values, record.SQLChanges.Digest sums up a hash of each written row. This digest becomes part of the
// record.Stamp, which every node checks against the leader's.

// digestChange adds a row that the preupdate hook reports to the digest: its old key and its new values.
func (l *changeLog) digestChange(u *sqlite3.PreUpdateData) {
	row := record.AppendBytes(l.encodedRow[:0], u.Table)
	row = append(row, byte(u.Op))
	if u.Op != sqlite3.AUTH_INSERT {
		row = record.AppendUint(row, uint64(u.OldRowID))
		if key := l.primaryKeys[u.Table]; key.withoutRowID {
			for _, column := range key.columns {
				row = appendColumn(row, u.Old, column.position)
			}
		}
	}
	if u.Op != sqlite3.AUTH_DELETE {
		row = record.AppendUint(row, uint64(u.NewRowID))
		for position := range u.Count() {
			row = appendColumn(row, u.New, position)
		}
	}
	l.digestRow(row)
}

func appendColumn(row []byte, column func(int) (sqlite3.Value, error), position int) []byte {
	value, err := column(position)
	if err != nil { // a virtual column has no value
		return row
	}
	return borrowValue(value).Append(row)
}

// digestUpdate adds the arguments of an xUpdate to the digest.
func (l *changeLog) digestUpdate(args engine.Arguments) {
	if !l.digests {
		return
	}
	row := l.encodedRow[:0]
	for i := range args.Len() {
		row = args.At(i).Append(row)
	}
	l.digestRow(row)
}

// digestTable adds all rows of table to the digest. It is used after CREATE TABLE AS, whose rows the
// preupdate hook does not report.
func (l *changeLog) digestTable(table string) error {
	return l.digestQuery("SELECT * FROM main." + sqlite3.QuoteIdentifier(table))
}

// digestSchema adds the definitions that s may have written to the digest.
func (l *changeLog) digestSchema(s *statement) error {
	const definitions = "SELECT type, name, tbl_name, sql FROM main.sqlite_schema WHERE "
	switch {
	case syntax.FirstWord(s.SQL()) == "ALTER": // SQLite also rewrites the objects that refer to the table.
		return l.digestQuery(definitions + "tbl_name <> " + sqlite3.Quote(replayTable))
	case s.defines != "":
		return l.digestQuery(definitions + "name = " + sqlite3.Quote(s.defines))
	}
	return nil
}

func (l *changeLog) digestQuery(sql string) error {
	return l.c.queryEach(sql, func(s *sqlite3.Stmt) error {
		row := l.encodedRow[:0]
		for column := range s.ColumnCount() {
			row = borrowValue(s.ColumnValue(column)).Append(row)
		}
		l.digestRow(row)
		return nil
	})
}

func (l *changeLog) digestRow(row []byte) {
	l.all.Digest += record.Chain(0, row)
	l.encodedRow = reuse(row)
}
