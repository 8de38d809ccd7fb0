package sqldb

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"iter"
	"math"
	"net/url"
	"strconv"
	"strings"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
	"github.com/ncruces/go-sqlite3/ext/rtree"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// A File is an open SQLite database file.
type File struct{ Conn *sqlite3.Conn }

// OpenFile opens the database file at path. mode is the mode parameter of a SQLite URI: ro, rw, rwc or
// memory. As in the sqlite3 shell, string literals may be double-quoted. ATTACH is disabled.
func OpenFile(path, mode string) (*File, error) {
	name := (&url.URL{Scheme: "file", OmitHost: true, Path: path, RawQuery: "mode=" + mode}).String()
	conn, err := sqlite3.Open(name)
	if err != nil {
		return nil, explainChecksum(err)
	}
	conn.Limit(sqlite3.LIMIT_ATTACHED, 0)
	_, errDDL := conn.Config(sqlite3.DBCONFIG_DQS_DDL, true)
	_, errDML := conn.Config(sqlite3.DBCONFIG_DQS_DML, true)
	if err := errors.Join(errDDL, errDML, fts5.Register(conn), rtree.Register(conn)); err != nil {
		return nil, errors.Join(explainChecksum(err), conn.Close())
	}
	return &File{conn}, nil
}

// OpenMemory opens an empty database that has no file.
func OpenMemory() (*File, error) { return OpenFile("schema", "memory") }

// Close closes the database.
func (f *File) Close() error { return f.Conn.Close() }

// Query implements DB.
func (f *File) Query(ctx context.Context, sql string) iter.Seq2[[]jsontext.Value, error] {
	return func(yield func([]jsontext.Value, error) bool) {
		stmt, _, err := f.Conn.Prepare(sql)
		if err != nil {
			yield(nil, explainChecksum(err))
			return
		}
		more := true
		for more && stmt.Step() {
			values := make([]jsontext.Value, stmt.ColumnCount())
			for i := range values {
				values[i] = columnValue(stmt, i)
			}
			more = yield(values, ctx.Err())
		}
		if err := errors.Join(stmt.Err(), stmt.Close()); more && err != nil {
			yield(nil, explainChecksum(err))
		}
	}
}

// explainChecksum replaces SQLite's "disk I/O error" for a page with a wrong checksum by the likely causes.
// It returns other errors unchanged.
func explainChecksum(err error) error {
	if !errors.Is(err, sqlite3.IOERR_DATA) {
		return err
	}
	return errors.New("a page of the SQLite file has a wrong checksum: the file is damaged, or it is a copy " +
		"of a node's database that another program has changed; in that case, import the output of " +
		"sqlite3's .dump command instead")
}

// Exists reports whether a query succeeds and has a row.
func (f *File) Exists(ctx context.Context, sql string) bool {
	for _, err := range f.Query(ctx, sql) {
		return err == nil
	}
	return false
}

// Exec runs untrusted statements. The SQLite engine panics if a statement exhausts its memory, so exec
// converts panics to errors.
func (f *File) Exec(sql string) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("SQLite cannot run the statement: %v", reason)
		}
	}()
	return f.Conn.Exec(sql)
}

// TableScan returns a FROM clause that reads a table itself instead of a secondary index, which may lack rows if
// it is damaged. SQLite ignores NOT INDEXED for a WITHOUT ROWID table, so the clause names its primary key.
func (f *File) TableScan(ctx context.Context, table string) (string, error) {
	name := row.Literal(row.Quote(table))
	primary, err := QueryTexts(ctx, f, "SELECT name FROM pragma_index_list("+name+")"+
		" WHERE origin = 'pk' AND "+withoutRowid(name))
	if err != nil || len(primary) == 0 {
		return sqlite3.QuoteIdentifier(table) + " NOT INDEXED", err
	}
	return sqlite3.QuoteIdentifier(table) + " INDEXED BY " + sqlite3.QuoteIdentifier(primary[0]), nil
}

// Rows returns the rows of tables, table by table, in the order in which they are stored.
func (f *File) Rows(ctx context.Context, tables []*Table) iter.Seq2[TableRow, error] {
	return func(yield func(TableRow, error) bool) {
		for _, t := range tables {
			source, err := f.TableScan(ctx, t.Name)
			if err != nil {
				yield(TableRow{}, err)
				return
			}
			query := "SELECT " + strings.Join(row.QuoteNames(t.Columns), ",") + " FROM " + source
			for values, err := range f.Query(ctx, query) {
				if !yield(TableRow{Table: t, Values: values}, err) {
					return
				}
			}
		}
	}
}

func columnValue(stmt *sqlite3.Stmt, i int) jsontext.Value {
	switch stmt.ColumnType(i) {
	case sqlite3.INTEGER:
		return strconv.AppendInt(nil, stmt.ColumnInt64(i), 10)
	case sqlite3.FLOAT:
		return quoteReal(stmt.ColumnFloat(i))
	case sqlite3.TEXT:
		return row.QuoteText(stmt.ColumnRawText(i))
	case sqlite3.BLOB:
		return row.QuoteBlob(stmt.ColumnRawBlob(i))
	}
	return jsontext.Value("null")
}

// quoteReal formats x so that it is not mistaken for an integer.
func quoteReal(x float64) jsontext.Value {
	switch {
	case math.IsInf(x, 1):
		return jsontext.Value(row.Infinite)
	case math.IsInf(x, -1):
		return jsontext.Value("-" + row.Infinite)
	}
	text := strconv.FormatFloat(x, 'g', -1, 64)
	if !strings.ContainsAny(text, ".e") {
		text += ".0"
	}
	return jsontext.Value(text)
}
