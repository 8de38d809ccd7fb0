package deploy

import (
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// selectSchema omits the objects that SQLite creates for itself.
const selectSchema = `SELECT type, name, tbl_name AS "table", sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'`

// An object is a table, an index, a view or a trigger.
type object struct{ Type, Name, Table, SQL string }

// A schema lists the objects of a database.
type schema []object

func readSchema(ctx context.Context, q querier) (schema, error) {
	return query[object](ctx, q, selectSchema)
}

// has reports whether there is an object with the given type and name.
func (s schema) has(kind, name string) bool {
	name = syntax.FoldName(name)
	return slices.ContainsFunc(s, func(o object) bool { return o.Type == kind && syntax.FoldName(o.Name) == name })
}

// hasViewOf reports whether a view reads the table with the given folded name.
func (s schema) hasViewOf(table string) bool {
	isTable := func(source sqlchange.Name) bool { return source.Object == table }
	return slices.ContainsFunc(s, func(o object) bool {
		return o.Type == "view" && slices.ContainsFunc(sqlchange.Parse(o.SQL).Sources, isTable)
	})
}

// A column is a stored column of a table.
type column struct {
	Name, Type string
	PK         int // its position in the primary key, counted from 1, or 0
}

func readColumns(ctx context.Context, q querier, table string) ([]column, error) {
	return query[column](ctx, q, "SELECT name, type, pk FROM pragma_table_info(?, 'main')", table)
}

func hasColumn(columns []column, name string) bool {
	return slices.ContainsFunc(columns, func(c column) bool { return syntax.FoldName(c.Name) == syntax.FoldName(name) })
}
