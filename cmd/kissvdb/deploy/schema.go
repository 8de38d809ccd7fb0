package deploy

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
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
	for _, o := range s {
		if o.Type == kind && syntax.FoldName(o.Name) == name {
			return true
		}
	}
	return false
}
