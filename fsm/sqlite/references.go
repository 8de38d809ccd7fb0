package sqlite

import (
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// This file reads foreign keys and indexes from the schema.

// reference is a foreign key. Names of columns are in lower case.
type reference struct {
	child, parent string
	from          []string // the columns of the child
	to            []string // the columns of the parent, or nil for its primary key
}

// refersTo reports whether the parent of r is the given table, or may be one of its shadow tables.
func (r *reference) refersTo(table string) bool {
	rest, ok := strings.CutPrefix(syntax.FoldName(r.parent), syntax.FoldName(table))
	suffix, shadow := strings.CutPrefix(rest, "_")
	return ok && (rest == "" || shadow && isShadowSuffix(suffix))
}

// referencesFrom returns the foreign keys of a table.
func (c *conn) referencesFrom(table string) (refs []reference, err error) {
	err = c.queryEach("PRAGMA main.foreign_key_list("+sqlite3.QuoteIdentifier(table)+")", func(row *sqlite3.Stmt) error {
		if row.ColumnInt(1) == 0 {
			refs = append(refs, reference{child: table, parent: row.ColumnText(2)})
		}
		r := &refs[len(refs)-1]
		r.from = append(r.from, syntax.FoldName(row.ColumnText(3)))
		if row.ColumnType(4) != sqlite3.NULL {
			r.to = append(r.to, syntax.FoldName(row.ColumnText(4)))
		}
		return nil
	})
	return refs, err
}

// definitions lists the ordinary tables.
type definitions struct {
	exists   map[string]bool // keyed by lowercase table name
	children []definition    // the tables that may have foreign keys, ordered by name
}

type definition struct{ table, lowercaseSQL string }

// loadDefinitions reads l.definitions from the schema, unless they are cached.
func (l *changeLog) loadDefinitions() error {
	if l.definitions != nil {
		return nil
	}
	const tables = "SELECT name, sql FROM main.sqlite_schema WHERE sql LIKE 'CREATE TABLE%' ORDER BY name"
	d := &definitions{exists: map[string]bool{}}
	err := l.c.queryEach(tables, func(row *sqlite3.Stmt) error {
		table, sql := row.ColumnText(0), syntax.FoldName(row.ColumnText(1))
		d.exists[syntax.FoldName(table)] = true
		if strings.Contains(sql, "references") {
			d.children = append(d.children, definition{table, sql})
		}
		return nil
	})
	if err == nil {
		l.definitions = d
	}
	return err
}

// referencesWith returns the foreign keys of all tables whose definition contains the given text in any case.
func (l *changeLog) referencesWith(text string) (refs []reference, err error) {
	if err := l.loadDefinitions(); err != nil {
		return nil, err
	}
	text = syntax.FoldName(text)
	for _, child := range l.definitions.children {
		if !strings.Contains(child.lowercaseSQL, text) {
			continue
		}
		more, err := l.c.referencesFrom(child.table)
		if err != nil {
			return nil, err
		}
		refs = append(refs, more...)
	}
	return refs, nil
}

// referencesTo returns the foreign keys for which reference.refersTo is true.
func (l *changeLog) referencesTo(table string) ([]reference, error) {
	unescaped := table // A definition may double the quotes in a name.
	if quote := strings.IndexAny(table, "\"'`"); quote >= 0 {
		unescaped = table[:quote]
	}
	refs, err := l.referencesWith(unescaped)
	return slices.DeleteFunc(refs, func(r reference) bool { return !r.refersTo(table) }), err
}

// tableColumn describes a column of a table.
type tableColumn struct {
	position int    // the column's index in the table
	declared string // the column's type
	computed bool   // the column is generated, and not stored
}

// columnsOf returns the columns of a table by their lowercase names.
func (c *conn) columnsOf(table string) (map[string]tableColumn, error) {
	const virtualColumn = 2
	columns := map[string]tableColumn{}
	err := c.queryEach("PRAGMA main.table_xinfo("+sqlite3.QuoteIdentifier(table)+")", func(row *sqlite3.Stmt) error {
		columns[syntax.FoldName(row.ColumnText(1))] = tableColumn{
			position: row.ColumnInt(0), declared: row.ColumnText(2), computed: row.ColumnInt(6) == virtualColumn,
		}
		return nil
	})
	return columns, err
}

// conversion returns the kind of value to which the column's affinity converts. It returns "" if the declared type does
// not tell: the affinity of ANY depends on the table, and the type "" is numeric, but is reported like a missing type.
func (c tableColumn) conversion() string {
	declared := syntax.FoldName(c.declared)
	has := func(part string) bool { return strings.Contains(declared, part) }
	switch {
	case declared == "any" || declared == "":
		return ""
	case has("int"):
		return "number"
	case has("char") || has("clob") || has("text"):
		return "text"
	case has("blob"):
		return "none"
	}
	return "number"
}

// tableIndex is an index that covers all rows of its table, or an INTEGER PRIMARY KEY.
type tableIndex struct {
	name            string // empty for an INTEGER PRIMARY KEY
	unique, primary bool
	columns         []string // in lower case; the list ends before the first expression
	collations      []string // the collation of each column, in lower case
}

// indexesOf returns the indexes of a table in the order in which SQLite looks for a parent key.
func (c *conn) indexesOf(table string, key *primaryKey) (indexes []tableIndex, err error) {
	if key.index == "" && key.columns[0].rank > 0 {
		columns := key.names()
		indexes = append(indexes, tableIndex{unique: true, primary: true, columns: columns, collations: []string{"binary"}})
	}
	err = c.queryEach("PRAGMA main.index_list("+sqlite3.QuoteIdentifier(table)+")", func(row *sqlite3.Stmt) error {
		if partial := row.ColumnBool(4); partial {
			return nil
		}
		x := tableIndex{name: row.ColumnText(1), unique: row.ColumnBool(2), primary: row.ColumnText(3) == "pk"}
		err := c.readIndexColumns(&x)
		indexes = append(indexes, x)
		return err
	})
	return indexes, err
}

func (c *conn) readIndexColumns(x *tableIndex) error {
	return c.queryEach("PRAGMA main.index_xinfo("+sqlite3.QuoteIdentifier(x.name)+")", func(row *sqlite3.Stmt) error {
		switch isKey, isExpression := row.ColumnBool(5), row.ColumnInt(1) < 0; {
		case !isKey:
		case isExpression || row.ColumnInt(0) > len(x.columns):
			x.unique = false // The columns before the expression are not unique.
		default:
			x.columns = append(x.columns, syntax.FoldName(row.ColumnText(2)))
			x.collations = append(x.collations, syntax.FoldName(row.ColumnText(4)))
		}
		return nil
	})
}

// access returns the clause that makes a query search x.
func (x *tableIndex) access() string {
	if x.name == "" {
		return " NOT INDEXED"
	}
	return " INDEXED BY " + sqlite3.QuoteIdentifier(x.name)
}

// names returns the lowercase names of the key's columns.
func (k *primaryKey) names() (names []string) {
	for _, column := range k.columns {
		names = append(names, syntax.FoldName(column.name))
	}
	return names
}
