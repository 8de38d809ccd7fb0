package sqlite

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// maxHashedColumns is the maximum number of columns that Digest reads in one query. Wide tables need
// several queries, because their columns plus the row id can exceed SQLite's limit on result columns.
const maxHashedColumns = 1000

// Digest passes the schema and a hash of each table to emit. The output is the same for databases with the
// same content, whatever their page layout. The replay log is not included. Afterwards, only Release may be
// called on z.
func (z *Frozen) Digest(ctx context.Context, version record.ChecksumVersion, emit func([]byte) error) error {
	if z.view == nil {
		return nil
	}
	scans := z.storedColumns
	if version < record.ChecksumStoredColumns {
		scans = z.allColumns
	}
	err := recovering(func() error {
		c := z.view.c
		c.db.SetInterrupt(ctx)
		// Lift the length limit and remove the authorizer: quoting can make names exceed the limit, and the
		// driver cannot pass very long names to the authorizer.
		c.db.Limit(sqlite3.LIMIT_SQL_LENGTH, math.MaxInt32)
		return cmp.Or(c.db.SetAuthorizer(nil), z.digest(scans, emit))
	})
	z.view.drop() // The connection has lost its authorizer, so it must not return to the pool.
	return cmp.Or(ctx.Err(), err)
}

// digest implements Digest. scans returns the queries that read a given table.
func (z *Frozen) digest(scans func(table string) ([]string, error), emit func([]byte) error) error {
	tables, schema, err := z.tables()
	if err == nil && len(schema) > 0 {
		err = emit(schema)
	}
	if err == nil {
		err = z.headerFields(emit)
	}
	if err != nil {
		return err
	}
	for _, table := range tables {
		queries, err := scans(table)
		if err != nil {
			return err
		}
		sum, err := z.hashRows(queries)
		if err != nil {
			return err
		}
		if err := emit(record.AppendUint(record.AppendBytes(nil, table), sum)); err != nil {
			return err
		}
	}
	return nil
}

// headerFields emits user_version and application_id, if they are set.
func (z *Frozen) headerFields(emit func([]byte) error) error {
	var version, application int64
	read := func(pragma string, to *int64) error {
		return z.view.c.queryEach("PRAGMA main."+pragma, func(row *sqlite3.Stmt) error {
			*to = row.ColumnInt64(0)
			return nil
		})
	}
	err := errors.Join(read("user_version", &version), read("application_id", &application))
	if err != nil || version == 0 && application == 0 {
		return err
	}
	return emit(record.AppendUint(record.AppendUint([]byte("numbers"), uint64(version)), uint64(application)))
}

// tables returns the names of the tables that are not virtual, and the encoded schema.
func (z *Frozen) tables() (names []string, schema []byte, err error) {
	const all = "SELECT type, name, tbl_name, coalesce(sql, ''), rootpage > 0 FROM sqlite_schema " +
		"WHERE tbl_name <> '" + replayTable + "' ORDER BY rowid"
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

// hashRows returns the hash of all rows of the queries, in order.
func (z *Frozen) hashRows(queries []string) (uint64, error) {
	var values []any
	var buf []byte
	d := xxhash.New()
	hashRow := func(row *sqlite3.Stmt) error {
		n := row.ColumnCount()
		values = slices.Grow(values[:0], n)[:n]
		if err := row.ColumnsRaw(values...); err != nil {
			return err
		}
		buf = buf[:0]
		for i := range values {
			buf = appendValue(append(buf, byte(row.ColumnType(i))), values[i])
		}
		_, _ = d.Write(buf)
		return nil
	}
	for _, sql := range queries {
		if err := z.view.c.queryEach(sql, hashRow); err != nil {
			return 0, err
		}
	}
	return d.Sum64(), nil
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

// rowIDName returns an alias of the row id that is not shadowed by any of the given columns. Row ids are
// hashed because they determine the order in which statements find the rows.
func rowIDName(columns map[string]bool) (name string, ok bool) {
	for _, name := range []string{"rowid", "_rowid_", "oid"} {
		if !columns[name] {
			return name, true
		}
	}
	return "", false
}

// storedColumns returns queries that read the stored columns of table in storage order. They skip virtual
// generated columns, because evaluating their expressions could fail.
func (z *Frozen) storedColumns(table string) (queries []string, err error) {
	const virtual = 2 // the value of table_xinfo.hidden for a virtual generated column
	quoted := sqlite3.QuoteIdentifier(table)
	var stored []string
	names := map[string]bool{}
	err = z.view.c.queryEach("PRAGMA main.table_xinfo("+quoted+")", func(row *sqlite3.Stmt) error {
		names[syntax.FoldName(row.ColumnText(1))] = true
		if row.ColumnInt(6) != virtual {
			stored = append(stored, sqlite3.QuoteIdentifier(row.ColumnText(1)))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	key, err := z.view.c.primaryKey(table)
	if err != nil {
		return nil, err
	}
	if rowID, ok := rowIDName(names); ok && !key.withoutRowID {
		stored = slices.Insert(stored, 0, rowID)
	}
	for columns := range slices.Chunk(stored, maxHashedColumns) {
		queries = append(queries, "SELECT "+strings.Join(columns, ",")+key.from(table))
	}
	return queries, nil
}

// allColumns returns the query that reads table for the older checksum version record.ChecksumAllColumns.
func (z *Frozen) allColumns(table string) ([]string, error) {
	name, all := sqlite3.Quote(table), "* FROM "+sqlite3.QuoteIdentifier(table)
	columns := map[string]bool{}
	hasRowID := true
	withoutRowID := "(SELECT wr FROM pragma_table_list(" + name + ") WHERE schema = 'main')"
	query := "SELECT name, " + withoutRowID + " FROM pragma_table_xinfo(" + name + ")"
	err := z.view.c.queryEach(query, func(row *sqlite3.Stmt) error {
		columns[strings.ToLower(row.ColumnText(0))] = true
		hasRowID = !row.ColumnBool(1)
		return nil
	})
	if rowID, ok := rowIDName(columns); ok && hasRowID {
		return []string{"SELECT " + rowID + ", " + all + " ORDER BY " + rowID}, err
	}
	return []string{"SELECT " + all}, err
}
