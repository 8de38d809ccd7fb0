package partial

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// mergeTable implements bulk.Model for one table that a merge copies. Each row carries its column
// values. The id of a row is its primary key, formatted as text.
type mergeTable struct {
	bulk.Statements
	tableShape
	merge  *merge
	source string // the table's name in the source file
	set    *rowSet
	exists bool // whether the cluster had the table before the merge
}

// tableShape describes the columns and key of a table. Rows can be copied only between tables with
// compatible shapes.
type tableShape struct {
	name string
	// columns lists the names of the writable columns. If tableShape.rowid is set, the list begins with that
	// name.
	columns []string
	// key lists the columns of the primary key, or the rowid if there is no primary key.
	key []string
	// rowid is the name under which SQL can access the table's implicit rowid. It is empty if the table has
	// no rowid, or has a column that is an alias for it.
	rowid   string
	virtual bool
}

// readShape reads the columns and key of the table obj from db.
func readShape(ctx context.Context, db sqldb.DB, obj sqldb.Object) (s tableShape, err error) {
	t := &sqldb.Table{Name: obj.Name}
	if err := t.Describe(ctx, db, obj.SQL); err != nil {
		return s, err
	}
	s = tableShape{name: t.Name, columns: t.Columns, virtual: sqldb.IsVirtual(obj.SQL)}
	if s.virtual {
		s.key = s.columns[:1]
		return s, nil
	}
	name := row.Literal(row.Quote(t.Name))
	s.key, err = sqldb.QueryTexts(ctx, db, "SELECT name FROM pragma_table_info("+name+") WHERE pk ORDER BY pk")
	if err != nil {
		return s, err
	}
	rowids, err := sqldb.ReadRowids(ctx, db, t.Name)
	s.rowid = rowids[t.Name].HiddenName()
	if s.rowid != "" {
		s.columns = slices.Insert(s.columns, 0, s.rowid)
		if s.key == nil {
			s.key = []string{s.rowid}
		}
	}
	if s.key == nil && err == nil {
		err = fmt.Errorf("sql/%s has no primary key, and its columns hide its rowid", s.name)
	}
	return s, err
}

// newMergeTable returns the model for the table obj of the source file. existing is the cluster's table
// with the same name, or nil. It is an error if the two tables are incompatible.
func newMergeTable(
	ctx context.Context, m *merge, obj sqldb.Object, existing *sqldb.Object,
) (t *mergeTable, err error) {
	t = &mergeTable{merge: m, source: obj.NameInFile(), exists: existing != nil}
	if t.tableShape, err = readShape(ctx, m.file, sqldb.Object{Name: t.source, SQL: obj.SQL}); err != nil {
		return nil, err
	}
	t.name = obj.Name
	t.set = t.rowSet(ctx)
	if existing == nil {
		return t, nil
	}
	target, err := readShape(ctx, sqldb.Cluster{Client: m.Client}, *existing)
	if err != nil {
		return nil, err
	}
	if syntax.FoldName(strings.Join(t.key, ",")) != syntax.FoldName(strings.Join(target.key, ",")) ||
		t.rowid != target.rowid || t.virtual != target.virtual {
		return nil, conflict("sql/%s has another primary key in the cluster: %s", t.name, renameHint)
	}
	for _, column := range t.columns {
		if !row.HasName(target.columns, column) {
			return nil, conflict("sql/%s lacks the column %s in the cluster: add it, or %s", t.name, column, renameHint)
		}
	}
	return t, nil
}

// rowidMayChange reports whether a copied row may be given a different rowid. That is the case if the table
// has a primary key that is separate from its rowid.
func (s *tableShape) rowidMayChange() bool { return s.rowid != "" && s.key[0] != s.rowid }

// sourceColumns returns the names that SQLite gives to the columns of a VALUES clause.
func (s *tableShape) sourceColumns() []string {
	names := make([]string, len(s.columns))
	for i := range names {
		names[i] = "column" + strconv.Itoa(i+1)
	}
	return names
}

// firstValueExists returns an SQL condition that is true if the table already has a row whose first column,
// usually the rowid, equals the first value of the source row (alias r).
func (s *tableShape) firstValueExists() string {
	return "EXISTS (SELECT 1 FROM " + sqlite3.QuoteIdentifier(s.name) + " t" +
		" WHERE t." + sqlite3.QuoteIdentifier(s.columns[0]) + " = r.column1)"
}

// insert returns the SQL text to put before and after a query to form an INSERT of the query's rows.
// Overwriting uses an upsert, because REPLACE deletes the old row and could cascade to the rows that
// reference it.
func (t *mergeTable) insert() (before, after string) {
	verb, values, rest := "INSERT OR ABORT", t.sourceColumns(), "true"
	var updates []string
	for _, column := range row.QuoteNames(t.columns) {
		updates = append(updates, column+"=excluded."+column)
	}
	if t.rowidMayChange() {
		// A newer row in the cluster may have taken the source row's rowid. The source row then gets a new
		// rowid, and is inserted last so that it cannot take the rowid of another source row. A row with
		// NULL in its primary key keeps its rowid, because nothing else identifies it.
		moves := t.firstValueExists()
		for _, column := range t.key {
			moves += fmt.Sprintf(" AND r.column%d NOT NULL", slices.Index(t.columns, column)+1)
		}
		values[0], updates, rest = "iif("+moves+", NULL, column1)", updates[1:], "true ORDER BY 1 NULLS LAST"
	}
	switch {
	case t.virtual && t.merge.overwrite:
		verb = "INSERT OR REPLACE"
	case t.virtual:
		rest = "NOT " + t.firstValueExists()
	case t.merge.overwrite:
		rest += " ON CONFLICT (" + strings.Join(row.QuoteNames(t.key), ",") + ")" +
			" DO UPDATE SET " + strings.Join(updates, ",")
	default:
		rest += bulk.OnConflictKeep
	}
	into := sqlite3.QuoteIdentifier(t.name) + "(" + strings.Join(row.QuoteNames(t.columns), ",") + ")"
	return verb + " INTO " + into + " SELECT " + strings.Join(values, ",") + " FROM (", ") r WHERE " + rest
}

func (t *mergeTable) Write(b *bulk.Batch, r row.Row) error {
	b.Frame = t.merge.frame(t.name)
	return t.Statements.Write(b, r)
}

// rowSet returns the rows of the table in the file.
func (t *mergeTable) rowSet(ctx context.Context) *rowSet {
	set, file, table := &rowSet{name: "sql/" + t.name, model: t}, t.merge.file, sqlite3.QuoteIdentifier(t.source)
	if count, err := sqldb.QueryTexts(ctx, file, "SELECT CAST(count(*) AS TEXT) FROM "+table); err == nil {
		set.size, _ = strconv.Atoi(count[0]) // the size is only used for the progress bar
	}
	scan, err := file.TableScan(ctx, t.source)
	if err != nil {
		set.rows = func(yield func(row.Row, error) bool) { yield(row.Row{}, err) }
		return set
	}
	query := "SELECT " + t.id(table) + "," + strings.Join(row.QuoteNames(t.columns), ",") + " FROM " + scan
	if key := sqlite3.QuoteIdentifier(t.key[0]); len(t.key) == 1 && !t.virtual &&
		!file.Exists(ctx, "SELECT 1 FROM pragma_foreign_key_list("+row.Literal(row.Quote(t.source))+
			`) WHERE "table" = `+row.Literal(row.Quote(t.source))+" COLLATE NOCASE") {
		// Copy the row with the highest key first. Other clients may insert rows during the copy, and SQLite
		// generates their keys above the highest existing key. These new keys then cannot collide with the
		// rows that are still to be copied.
		highest := "(SELECT max(" + key + ") FROM " + table + ")"
		query += " WHERE " + key + " IS " + highest + " UNION ALL " + query + " WHERE " + key + " IS NOT " + highest
	}
	before, after := t.insert()
	set.rows = func(yield func(row.Row, error) bool) {
		for values, err := range file.Query(ctx, query) {
			if err != nil {
				yield(row.Row{}, err)
				return
			}
			stmt := &row.Statement{SQL: before, Values: values[1:], Suffix: after}
			if !yield(row.Row{ID: row.Unquote(values[0]), Statement: stmt}, nil) {
				return
			}
		}
	}
	return set
}

// id returns an SQL expression that formats a row's key as text. table is the table's name or alias in the
// query.
func (s *tableShape) id(table string) string {
	return "quote(" + table + "." + strings.Join(row.QuoteNames(s.key), ") || ',' || quote("+table+".") + ")"
}
