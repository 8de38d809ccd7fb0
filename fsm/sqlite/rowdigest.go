package sqlite

import (
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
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
	return record.AppendSQLValue(row, borrowValue(value))
}

// reportingUpdates wraps the xUpdate method of a virtual table so that it calls h.updated. It returns nil
// for other functions. Observing the shadow tables instead would not work, because the writes to them
// depend on caches.
func (h *host) reportingUpdates(name string, entry any) any {
	call, ok := entry.(func(int32, int32, int32, int32) int32)
	if !ok || name != "_fts5UpdateMethod" && name != "_rtreeUpdate" && name != "_geopolyUpdate" {
		return nil
	}
	return func(table, n, args, row int32) int32 {
		if h.updated != nil {
			h.updated(n, args)
		}
		return call(table, n, args, row)
	}
}

// digestUpdate adds the n arguments of an xUpdate to the digest.
func (l *changeLog) digestUpdate(n, args int32) {
	if !l.digests {
		return
	}
	h, row := &l.c.host, l.encodedRow[:0]
	for i := range n {
		value := h.get32(uint32(args + 4*i))
		row = record.AppendSQLValue(row, h.valueAt(value))
	}
	l.digestRow(row)
}

// valueAt is like borrowValue, but takes the address of a value in the engine's memory. It omits the
// trailing zeros of a zeroblob.
func (h *host) valueAt(value uint32) record.SQLValue {
	switch sqlite3.Datatype(h.env.Xsqlite3_value_type(int32(value))) {
	case sqlite3.INTEGER:
		return record.SQLValue{Type: record.SQLInteger, Int: h.env.Xsqlite3_value_int64(int32(value))}
	case sqlite3.FLOAT:
		return record.SQLValue{Type: record.SQLReal, Real: h.env.Xsqlite3_value_double(int32(value))}
	case sqlite3.TEXT, sqlite3.BLOB:
		start, length := h.get32(value+valueBytes), h.get32(value+valueLength)
		return record.SQLValue{Type: record.SQLBlob, Bytes: h.env.Buf[start : start+length]}
	default:
		return record.SQLValue{}
	}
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
