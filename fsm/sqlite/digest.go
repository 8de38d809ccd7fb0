package sqlite

import (
	"context"
	"encoding/binary"
	"math"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Digest passes the schema and a hash of each table to emit. The output is the same for
// databases with the same content, whatever their page layout. The replay log is not included.
func (z *Frozen) Digest(ctx context.Context, emit func([]byte) error) error {
	if z.view == nil {
		return nil
	}
	z.view.c.db.SetInterrupt(ctx)
	defer z.view.c.db.SetInterrupt(context.Background())
	tables, schema, err := z.tables()
	if err == nil && len(schema) > 0 {
		err = emit(schema)
	}
	if err == nil {
		err = z.headerFields(emit)
	}
	for i := 0; i < len(tables) && err == nil; i++ {
		var sum uint64
		if sum, err = z.hashTable(tables[i]); err == nil {
			err = emit(record.AppendUint(record.AppendBytes(nil, tables[i]), sum))
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// headerFields emits user_version and application_id, if they are set.
func (z *Frozen) headerFields(emit func([]byte) error) error {
	return z.view.c.queryEach("SELECT user_version, application_id FROM pragma_user_version, pragma_application_id", func(row *sqlite3.Stmt) error {
		version, application := row.ColumnInt64(0), row.ColumnInt64(1)
		if version == 0 && application == 0 {
			return nil
		}
		return emit(record.AppendUint(record.AppendUint([]byte("numbers"), uint64(version)), uint64(application)))
	})
}

// tables returns the names of the tables that are not virtual, and the encoded schema.
func (z *Frozen) tables() (names []string, schema []byte, err error) {
	const all = "SELECT type, name, tbl_name, coalesce(sql, ''), rootpage > 0 FROM sqlite_schema WHERE tbl_name <> '" + replayTable + "' ORDER BY rowid"
	err = z.view.c.queryEach(all, func(row *sqlite3.Stmt) error {
		for i := range 4 {
			schema = record.AppendBytes(schema, row.ColumnText(i))
		}
		if row.ColumnText(0) == "table" && row.ColumnBool(4) {
			names = append(names, row.ColumnText(1))
		}
		return nil
	})
	return names, schema, err
}

// hashTable returns the hash of all rows of a table, in order.
func (z *Frozen) hashTable(table string) (uint64, error) {
	sql, err := z.selectAll(table)
	if err != nil {
		return 0, err
	}
	var values []any
	var buf []byte
	d := xxhash.New()
	err = z.view.c.queryEach(sql, func(row *sqlite3.Stmt) error {
		if values == nil {
			values = make([]any, row.ColumnCount())
		}
		if err := row.ColumnsRaw(values...); err != nil {
			return err
		}
		buf = buf[:0]
		for i := range values {
			buf = appendValue(append(buf, byte(row.ColumnType(i))), values[i])
		}
		_, _ = d.Write(buf)
		return nil
	})
	return d.Sum64(), err
}

func appendValue(dst []byte, value any) []byte {
	switch v := value.(type) {
	case int64:
		return binary.LittleEndian.AppendUint64(dst, uint64(v))
	case float64:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v))
	case []byte:
		return record.AppendBytes(dst, v)
	}
	return dst
}

// selectAll returns a query for all rows of a table with their row ids. Those are
// included because they determine the order in which statements find the rows. A table
// WITHOUT ROWID has its own order.
func (z *Frozen) selectAll(table string) (string, error) {
	name, all := sqlite3.Quote(table), "* FROM "+sqlite3.QuoteIdentifier(table)
	columns := map[string]bool{}
	hasRowID := true
	err := z.view.c.queryEach("SELECT name, (SELECT wr FROM pragma_table_list("+name+") WHERE schema = 'main') FROM pragma_table_xinfo("+name+")", func(row *sqlite3.Stmt) error {
		columns[strings.ToLower(row.ColumnText(0))] = true
		hasRowID = !row.ColumnBool(1)
		return nil
	})
	for _, number := range []string{"rowid", "_rowid_", "oid"} {
		if hasRowID && !columns[number] {
			return "SELECT " + number + ", " + all + " ORDER BY " + number, err
		}
	}
	return "SELECT " + all, err
}
