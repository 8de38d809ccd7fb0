// Package rowtype finds the columns of a statement's result, and the kinds of values that each can have, without
// running the statement. SQLite names the columns, but it knows only the declared type of a column's origin, which says
// nothing about outer joins, aggregates or the other parts of a compound query. The package therefore reads the SQL
// itself. Whatever it does not understand can have [Any] value.
//
// The result holds for all contents of STRICT tables. For other tables, it assumes that values match their declared types.
//
//	rowtype.go     the tables and views of a database
//	kinds.go       sets of values
//	phrase.go      SQL as nested tokens
//	query.go       queries, common table expressions and RETURNING
//	scope.go       the FROM clause, and the names that it defines
//	expression.go  literals and operators
//	function.go    functions, and the detection of aggregates
package rowtype

import (
	"errors"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

const (
	selectAggregates = `SELECT name FROM pragma_function_list WHERE type != 's'`
	selectObject     = `SELECT l.type, l.wr, l.strict, s.sql
  FROM pragma_table_list(?) l JOIN sqlite_schema s USING (name) WHERE s.type != 'trigger'`
	// A primary key without an index is the rowid, which is never NULL.
	selectColumns = `SELECT name, type, hidden,
  "notnull" OR pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk') FROM pragma_table_xinfo(?1)`
)

// A Column is a column of a result.
type Column struct {
	Name  string
	Kinds Kinds
}

// A Schema describes the statements of one database. It is not safe for concurrent use.
type Schema struct {
	db         *sqlite3.Conn
	aggregates map[string]bool
	objects    map[string]*object // by folded name
	err        error              // the failures of queries for the schema
}

// An object is a table or a view.
type object struct {
	columns relation
	// checksWrites is false if RETURNING shows the values that a statement has offered, whatever becomes of them.
	checksWrites bool
}

// NewSchema returns the Schema of db. The database needs no rows, and its schema must not change afterwards.
func NewSchema(db *sqlite3.Conn) *Schema {
	s := &Schema{db: db, aggregates: map[string]bool{}, objects: map[string]*object{}}
	s.each(selectAggregates, "", func(row *sqlite3.Stmt) { s.aggregates[row.ColumnText(0)] = true })
	return s
}

// Columns returns the columns of the result of one statement. It fails if the statement does not compile.
func (s *Schema) Columns(sql string) ([]Column, error) {
	stmt, _, err := s.db.Prepare(sql)
	if err != nil || stmt == nil {
		return nil, err
	}
	columns := make([]Column, stmt.ColumnCount())
	found := environment{schema: s}.statement(parse(sql))
	for i := range columns {
		columns[i] = Column{stmt.ColumnName(i), Any}
		if len(found) == len(columns) {
			columns[i].Kinds = found[i].kinds
		}
	}
	return columns, errors.Join(s.err, stmt.Close())
}

// each calls visit for each row of a query, whose parameter, if it has one, is name.
func (s *Schema) each(sql, name string, visit func(row *sqlite3.Stmt)) {
	stmt, _, err := s.db.Prepare(sql)
	if err != nil {
		s.err = errors.Join(s.err, err)
		return
	}
	if stmt.BindCount() > 0 {
		err = stmt.BindText(1, name)
	}
	for err == nil && stmt.Step() {
		visit(stmt)
	}
	s.err = errors.Join(s.err, err, stmt.Close())
}

// object returns the table, view or table-valued function with the given folded name.
func (s *Schema) object(name string) *object {
	if s.objects[name] == nil {
		s.objects[name] = &object{} // A view that refers to itself finds no columns.
		s.objects[name] = s.readObject(name)
	}
	return s.objects[name]
}

func (s *Schema) readObject(name string) *object {
	var kind, definition string
	var hasRowID, isStrict bool
	s.each(selectObject, name, func(row *sqlite3.Stmt) {
		kind, isStrict, definition = row.ColumnText(0), row.ColumnBool(2), row.ColumnText(3)
		hasRowID = kind != "view" && !row.ColumnBool(1)
	})
	o := &object{checksWrites: kind == "table"}
	s.each(selectColumns, name, func(row *sqlite3.Stmt) {
		const hidden = 1 // Greater values mark generated columns, whose type SQLite has not always enforced.
		c := column{name: syntax.FoldName(row.ColumnText(0)), kinds: Any, hidden: row.ColumnInt(2) == hidden}
		if kind == "table" && row.ColumnInt(2) == 0 {
			c.kinds = declaredKinds(row.ColumnText(1), isStrict)
			if row.ColumnBool(3) {
				c.kinds &^= Null
			}
		}
		o.columns = append(o.columns, c)
	})
	if kind == "view" {
		_, body := parse(definition).cut("as")
		if found := (environment{schema: s}).query(body).columns; len(found) == len(o.columns) {
			for i := range found {
				o.columns[i].kinds = found[i].kinds
			}
		}
	}
	for _, alias := range []string{"rowid", "oid", "_rowid_"} {
		if hasRowID && !slices.ContainsFunc(o.columns, func(c column) bool { return c.name == alias }) {
			o.columns = append(o.columns, column{name: alias, kinds: integer, hidden: true})
		}
	}
	return o
}
