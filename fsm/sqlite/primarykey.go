package sqlite

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// primaryKey describes how the rows of a table are identified. It depends only on the schema.
type primaryKey struct {
	columns      []keyColumn // the key columns in key order; just "rowid" if no key is declared
	index        string      // the name of the key's index; empty if the key is the row id
	withoutRowID bool
	hidesRowID   bool // a column is named _rowid_
}

type keyColumn struct {
	name     string
	position int // the column's index in the table, counting generated columns
	rank     int // the column's position in the key, counted from 1
}

// primaryKey returns the key of a table, or nil if it is virtual or an invalid view. It may run SQL.
func (l *changeLog) primaryKey(table string) (*primaryKey, error) {
	if key := l.primaryKeys[table]; key != nil {
		return key, nil
	}
	if virtual, err := l.isVirtual(table); virtual || err != nil {
		return nil, err
	}
	key, err := l.c.primaryKey(table)
	if errors.Is(err, sqlite3.ERROR) { // The name refers to a view whose underlying table was dropped.
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if l.primaryKeys == nil {
		l.primaryKeys = map[string]*primaryKey{}
	}
	l.primaryKeys[table] = key
	return key, nil
}

// primaryKey reads the key of a table from the schema.
func (c *conn) primaryKey(table string) (*primaryKey, error) {
	key, quoted := &primaryKey{}, sqlite3.QuoteIdentifier(table)
	columnsErr := c.queryEach("PRAGMA main.table_xinfo("+quoted+")", func(row *sqlite3.Stmt) error {
		column := keyColumn{position: row.ColumnInt(0), name: row.ColumnText(1), rank: row.ColumnInt(5)}
		if column.rank > 0 {
			key.columns = append(key.columns, column)
		}
		key.hidesRowID = key.hidesRowID || syntax.FoldName(column.name) == "_rowid_"
		return nil
	})
	indexErr := c.queryEach("PRAGMA main.index_list("+quoted+")", func(row *sqlite3.Stmt) error {
		if row.ColumnText(3) == "pk" {
			key.index = row.ColumnText(1)
		}
		return nil
	})
	withoutRowID, err := c.isWithoutRowID(table)
	if err := cmp.Or(columnsErr, indexErr, err); err != nil {
		return nil, err
	}
	key.withoutRowID = withoutRowID
	slices.SortFunc(key.columns, func(a, b keyColumn) int { return a.rank - b.rank })
	if key.columns == nil {
		key.columns = []keyColumn{{name: "rowid"}}
	}
	return key, nil
}

// isWithoutRowID reports whether a table was declared WITHOUT ROWID.
func (c *conn) isWithoutRowID(table string) (withoutRowID bool, err error) {
	// index_info returns rows only for an index or a WITHOUT ROWID table.
	err = c.queryEach("PRAGMA main.index_info("+sqlite3.QuoteIdentifier(table)+")", func(*sqlite3.Stmt) error {
		withoutRowID = true
		return nil
	})
	return withoutRowID, err
}

// identify sets the primary key of a row that the preupdate hook reports. The callback returns the row's
// value in the column at a given position.
func (l *changeLog) identify(row *record.SQLChange, value func(int) (sqlite3.Value, error)) {
	if !l.keyed || l.err != nil {
		return
	}
	key := l.primaryKeys[row.Table]
	l.err = key.set(row, func(i int) (sqlite3.Value, error) { return value(key.columns[i].position) })
}

// set fills in row.Key. row.RowID must already be set. The callback returns the value of the key's ith
// column.
func (k *primaryKey) set(row *record.SQLChange, value func(i int) (sqlite3.Value, error)) error {
	encoded := make([]byte, 0, 64)
	for i, column := range k.columns {
		v := record.SQLValue{Type: record.SQLInteger, Int: int64(row.RowID.Value)}
		if k.index != "" {
			stored, err := value(i)
			if err != nil {
				return err
			}
			v = borrowValue(stored)
		}
		encoded = record.AppendSQLKey(encoded, column.name, v)
	}
	row.Key = record.SQLKey(encoded)
	if k.withoutRowID {
		row.RowID = record.Optional{}
	}
	return nil
}

// borrowValue converts v without copying its bytes, which are valid only until the next call into the
// engine.
func borrowValue(v sqlite3.Value) record.SQLValue {
	switch v.Type() {
	case sqlite3.INTEGER:
		return record.SQLValue{Type: record.SQLInteger, Int: v.Int64()}
	case sqlite3.FLOAT:
		return record.SQLValue{Type: record.SQLReal, Real: v.Float()}
	case sqlite3.TEXT:
		return record.SQLValue{Type: record.SQLText, Bytes: v.RawText()}
	case sqlite3.BLOB:
		return record.SQLValue{Type: record.SQLBlob, Bytes: v.RawBlob()}
	default:
		return record.SQLValue{}
	}
}

// errEnough ends a query early.
var errEnough = errors.New("sqlite: enough rows")

// readFirstKeys reads the keys of the first rows of table, in storage order, into l.truncated. It leaves
// l.truncated nil if the keys cannot be read.
func (l *changeLog) readFirstKeys(table string) error {
	key, err := l.primaryKey(table)
	if key == nil || key.hidesRowID {
		return err
	}
	read := &record.SQLChanges{}
	err = l.c.queryEach(key.scan(table), func(row *sqlite3.Stmt) error {
		deleted := record.SQLChange{Op: record.SQLDelete, RowID: record.Some(uint64(row.ColumnInt64(0)))}
		column := func(i int) (sqlite3.Value, error) { return row.ColumnValue(1 + i), nil }
		if err := key.set(&deleted, column); err != nil {
			return err
		}
		if read.AddRow(deleted); read.More {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	l.truncated = read
	return nil
}

// scan returns a query for the row id and the key of every row in table. The query forces storage order, so
// it is deterministic and needs no sorting.
func (k *primaryKey) scan(table string) string {
	var columns strings.Builder
	for i := 0; i < len(k.columns) && k.index != ""; i++ {
		columns.WriteString(", " + sqlite3.QuoteIdentifier(k.columns[i].name))
	}
	if k.withoutRowID {
		return "SELECT 0" + columns.String() + k.from(table)
	}
	return "SELECT _rowid_" + columns.String() + k.from(table) + " ORDER BY _rowid_"
}

// from returns a FROM clause that forces a scan of the table itself rather than of a secondary index.
func (k *primaryKey) from(table string) string {
	from := " FROM main." + sqlite3.QuoteIdentifier(table)
	if k.withoutRowID {
		return from + " INDEXED BY " + sqlite3.QuoteIdentifier(k.index)
	}
	return from + " NOT INDEXED"
}
