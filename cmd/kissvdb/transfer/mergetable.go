package transfer

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// onConflictKeep makes an INSERT skip a row that violates a primary key or a unique index. Unlike
// OR IGNORE, it reports other violations.
const onConflictKeep = " ON CONFLICT DO NOTHING"

// mergeTable is the model of a table of a merge. A row has the values of its columns, and is
// identified by its key.
type mergeTable struct {
	statements
	tableShape
	merge  *merge
	source string // its name in the file
	set    *rowSet
	exists bool // in the cluster, before the merge
}

// tableShape is what two tables must have in common to exchange rows.
type tableShape struct {
	name    string
	columns []string // writable ones, after the rowid if it is hidden
	key     []string // the primary key, or else the rowid
	rowid   string   // its name if it is hidden, which means that no column is an alias of it
	virtual bool
}

// readShape returns the shape of a table.
func readShape(ctx context.Context, db database, obj schemaObject) (s tableShape, err error) {
	t := &schemaTable{name: obj.name}
	if err := t.describe(ctx, db, obj.sql); err != nil {
		return s, err
	}
	s = tableShape{name: t.name, columns: t.columns, virtual: virtualTable.MatchString(obj.sql)}
	if s.virtual {
		s.key = s.columns[:1]
		return s, nil
	}
	name := literal(quote(t.name))
	s.key, err = queryTexts(ctx, db, "SELECT name FROM pragma_table_info("+name+") WHERE pk ORDER BY pk")
	if err != nil {
		return s, err
	}
	hidden, err := queryTexts(ctx, db, "SELECT column1 FROM (VALUES ('rowid'), ('_rowid_'), ('oid'))"+
		" WHERE column1 NOT IN (SELECT lower(name) FROM pragma_table_xinfo("+name+"))"+
		" AND NOT (SELECT wr FROM pragma_table_list("+name+"))"+
		" AND ("+strconv.FormatBool(s.key == nil)+
		" OR EXISTS (SELECT 1 FROM pragma_index_list("+name+") WHERE origin = 'pk'))")
	if hidden != nil {
		s.rowid, s.columns = hidden[0], slices.Insert(s.columns, 0, hidden[0])
	}
	if s.key == nil && hidden != nil {
		s.key = hidden[:1]
	}
	if s.key == nil && err == nil {
		err = fmt.Errorf("sql/%s has no primary key, and its columns hide its rowid", s.name)
	}
	return s, err
}

// newMergeTable returns the model of a table of the file. has is the cluster's, or nil.
func newMergeTable(ctx context.Context, m *merge, obj schemaObject, has *schemaObject) (t *mergeTable, err error) {
	t = &mergeTable{merge: m, source: obj.nameInFile(), exists: has != nil}
	if t.tableShape, err = readShape(ctx, m.file, schemaObject{name: t.source, sql: obj.sql}); err != nil {
		return nil, err
	}
	t.name = obj.name
	t.set = t.rowSet(ctx)
	if has == nil {
		return t, nil
	}
	target, err := readShape(ctx, cluster{m.Client}, *has)
	if err != nil {
		return nil, err
	}
	if foldName(strings.Join(t.key, ",")) != foldName(strings.Join(target.key, ",")) ||
		t.rowid != target.rowid || t.virtual != target.virtual {
		return nil, conflict("sql/%s has another primary key in the cluster: %s", t.name, adviseAs)
	}
	for _, column := range t.columns {
		if !hasName(target.columns, column) {
			return nil, conflict("sql/%s lacks the column %s in the cluster: add it, or %s", t.name, column, adviseAs)
		}
	}
	return t, nil
}

// movable reports whether a row may get another rowid, because that is not its key.
func (s *tableShape) movable() bool { return s.rowid != "" && s.key[0] != s.rowid }

// sourceColumns returns the names that SQLite gives to the columns of a VALUES clause.
func (s *tableShape) sourceColumns() []string {
	names := make([]string, len(s.columns))
	for i := range names {
		names[i] = "column" + strconv.Itoa(i+1)
	}
	return names
}

// hasFirst returns the condition that the table has a row with the first value of the source row r.
func (s *tableShape) hasFirst() string {
	return "EXISTS (SELECT 1 FROM " + sqlite3.QuoteIdentifier(s.name) + " t" +
		" WHERE t." + sqlite3.QuoteIdentifier(s.columns[0]) + " = r.column1)"
}

// insert returns the text before and after a query, which together insert the rows of the query.
// An overwrite updates rows, because a REPLACE would delete the rows that reference them.
func (t *mergeTable) insert() (before, after string) {
	verb, values, rest := "INSERT OR ABORT", t.sourceColumns(), "true"
	var updates []string
	for _, column := range quoteNames(t.columns) {
		updates = append(updates, column+"=excluded."+column)
	}
	if t.movable() {
		// A newer row may have taken the rowid. Then this one gets another, after the others have
		// theirs. Only a row with NULL in its key is identified by its rowid.
		moves := t.hasFirst()
		for _, column := range t.key {
			moves += fmt.Sprintf(" AND r.column%d NOT NULL", slices.Index(t.columns, column)+1)
		}
		values[0], updates, rest = "iif("+moves+", NULL, column1)", updates[1:], "true ORDER BY 1 NULLS LAST"
	}
	switch {
	case t.virtual && t.merge.overwrite:
		verb = "INSERT OR REPLACE"
	case t.virtual:
		rest = "NOT " + t.hasFirst()
	case t.merge.overwrite:
		rest += " ON CONFLICT (" + strings.Join(quoteNames(t.key), ",") + ")" +
			" DO UPDATE SET " + strings.Join(updates, ",")
	default:
		rest += onConflictKeep
	}
	into := sqlite3.QuoteIdentifier(t.name) + "(" + strings.Join(quoteNames(t.columns), ",") + ")"
	return verb + " INTO " + into + " SELECT " + strings.Join(values, ",") + " FROM (", ") r WHERE " + rest
}

func (t *mergeTable) write(b *batch, r row) error {
	b.frame = t.merge.frame(t.name)
	return t.statements.write(b, r)
}

// rowSet returns the rows of the table in the file.
func (t *mergeTable) rowSet(ctx context.Context) *rowSet {
	set, file, table := &rowSet{name: "sql/" + t.name, model: t}, t.merge.file, sqlite3.QuoteIdentifier(t.source)
	if count, err := queryTexts(ctx, file, "SELECT CAST(count(*) AS TEXT) FROM "+table); err == nil {
		set.size, _ = strconv.Atoi(count[0]) // only for the progress
	}
	query := "SELECT " + t.id(table) + "," + strings.Join(quoteNames(t.columns), ",") +
		" FROM " + table + " NOT INDEXED"
	if key := sqlite3.QuoteIdentifier(t.key[0]); len(t.key) == 1 && !t.virtual &&
		!file.exists(ctx, "SELECT 1 FROM pragma_foreign_key_list("+literal(quote(t.source))+
			`) WHERE "table" = `+literal(quote(t.source))+" COLLATE NOCASE") {
		// The highest key comes first, so that rows that clients insert meanwhile get higher ones.
		highest := "(SELECT max(" + key + ") FROM " + table + ")"
		query += " WHERE " + key + " IS " + highest + " UNION ALL " + query + " WHERE " + key + " IS NOT " + highest
	}
	before, after := t.insert()
	set.rows = func(yield func(row, error) bool) {
		for values, err := range file.query(ctx, query) {
			if err != nil {
				yield(row{}, err)
				return
			}
			stmt := &dumpStatement{sql: before, values: values[1:], suffix: after}
			if !yield(row{id: unquote(values[0]), stmt: stmt}, nil) {
				return
			}
		}
	}
	return set
}

// id returns an expression for the key of a row as text. table is the name or the alias in the query.
func (s *tableShape) id(table string) string {
	return "quote(" + table + "." + strings.Join(quoteNames(s.key), ") || ',' || quote("+table+".") + ")"
}
