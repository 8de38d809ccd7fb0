package sqldb

import (
	"context"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A TableGroup is a set of tables that are imported together. Usually it is a single table whose rows can
// be inserted in order. If a row might have a foreign key to a row that is inserted later, the field held
// is true. The rows are then first loaded into "holding tables", which are staging tables without
// constraints, and one transaction moves them all to the real tables.
type TableGroup struct {
	Tables []*Table
	Held   bool
}

// Groups splits tables, which must be in dependency order, into groups whose foreign keys reference only
// the same group or earlier groups.
func (f *File) Groups(ctx context.Context, tables []*Table) (groups []TableGroup) {
	incomplete, unread := map[string]bool{}, map[string]bool{}
	for _, t := range tables {
		incomplete[syntax.FoldName(t.Name)], unread[syntax.FoldName(t.Name)] = true, true
	}
	var held []*Table
	for _, t := range tables {
		delete(unread, syntax.FoldName(t.Name))
		if !t.refersTo(incomplete) && !f.refersForward(ctx, t) {
			delete(incomplete, syntax.FoldName(t.Name))
			groups = append(groups, TableGroup{Tables: []*Table{t}})
		} else {
			held = append(held, t)
		}
		if held != nil && !slices.ContainsFunc(held, func(t *Table) bool { return t.refersTo(unread) }) {
			for _, t := range held {
				delete(incomplete, syntax.FoldName(t.Name))
			}
			groups = append(groups, TableGroup{held, true})
			held = nil
		}
	}
	return groups
}

// refersTo reports whether t has a foreign key to another table in the set.
func (t *Table) refersTo(tables map[string]bool) bool {
	return slices.ContainsFunc(t.Parents, func(parent string) bool {
		return tables[syntax.FoldName(parent)] && syntax.FoldName(parent) != syntax.FoldName(t.Name)
	})
}

// refersForward reports whether some row of t might have a foreign key to a later row of t.
func (f *File) refersForward(ctx context.Context, t *Table) bool {
	name, table := row.Literal(row.Quote(t.Name)), sqlite3.QuoteIdentifier(t.Name)
	joins := `SELECT group_concat(format('p."%w" = c."%w"', coalesce("to", ` +
		`(SELECT name FROM pragma_table_info(` + name + `) WHERE pk = seq + 1)), "from"), ' AND ')` +
		` FROM pragma_foreign_key_list(` + name + `) WHERE "table" = ` + name + ` COLLATE NOCASE GROUP BY id`
	for join, err := range f.Query(ctx, joins) {
		if err != nil {
			return true
		}
		rowids, err := ReadRowids(ctx, f, t.Name)
		rowid := rowids[t.Name].name
		if err != nil || rowid == "" {
			return true
		}
		// This query returns a result if no row references a later row. If the query fails, the safe assumption
		// is that some row does reference a later row.
		query := "SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM " + table + " c JOIN " + table + " p" +
			" ON " + row.Unquote(join[0]) + " WHERE p." + rowid + " > c." + rowid + ")"
		if !f.Exists(ctx, query) {
			return true
		}
	}
	return false
}
