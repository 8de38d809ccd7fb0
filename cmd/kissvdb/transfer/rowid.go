package transfer

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// withoutRowid returns an SQL condition that is true for a WITHOUT ROWID table, which SQLite stores as an index. name is
// an SQL expression. PRAGMA table_list would be too slow, because it examines the whole schema on every call.
func withoutRowid(name string) string {
	return "EXISTS (SELECT 1 FROM pragma_index_info(" + name + "))"
}

// A tableRowid tells how SQL can access the rowid of an ordinary table.
type tableRowid struct {
	name    string // empty if the table has no rowid, or if its columns take all three names of the rowid
	aliased bool   // whether the table has an INTEGER PRIMARY KEY
	keyed   bool   // whether the table has any primary key
}

// hiddenName returns the name of the rowid, or "" if the rowid is also a column.
func (r tableRowid) hiddenName() string {
	if r.aliased {
		return ""
	}
	return r.name
}

// readRowids describes the rowid of each table. It needs only one query.
func readRowids(ctx context.Context, db database, tables ...string) (map[string]tableRowid, error) {
	rowids := map[string]tableRowid{}
	if len(tables) == 0 {
		return rowids, nil
	}
	var names []string
	for _, table := range tables {
		names = append(names, "("+literal(quote(table))+")")
	}
	free := "SELECT column1 FROM (VALUES ('rowid'), ('_rowid_'), ('oid'))" +
		" WHERE column1 NOT IN (SELECT lower(name) FROM pragma_table_xinfo(t.column1)) AND NOT " + withoutRowid("t.column1")
	const key = "SELECT 1 FROM pragma_table_info(t.column1) WHERE pk"
	// An INTEGER PRIMARY KEY is the only kind of primary key that needs no index.
	const alias = key + " AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.column1) WHERE origin = 'pk')"
	query := "SELECT t.column1, coalesce((" + free + "), ''), EXISTS (" + alias + "), EXISTS (" + key + ")" +
		" FROM (VALUES " + strings.Join(names, ",") + ") t"
	for r, err := range db.query(ctx, query) {
		if err != nil {
			return nil, err
		}
		rowids[unquote(r[0])] = tableRowid{name: unquote(r[1]), aliased: string(r[2]) == "1", keyed: string(r[3]) == "1"}
	}
	return rowids, nil
}

// referredByRowid returns the folded names of the tables to whose rowids a schema may refer. They are the external
// content of full-text tables, and the names in each view or trigger that mentions a rowid.
func referredByRowid(schema []schemaObject) map[string]bool {
	referred := map[string]bool{}
	for _, obj := range schema {
		if content := parseVirtual(obj.sql).externalContent(); content != "" {
			referred[syntax.FoldName(content)] = true
		}
		if obj.kind != "view" && obj.kind != "trigger" {
			continue
		}
		names := map[string]bool{}
		for token := range syntax.Tokens(obj.sql) {
			names[syntax.TokenName(token)] = true
		}
		if names["rowid"] || names["_rowid_"] || names["oid"] {
			maps.Copy(referred, names)
		}
	}
	return referred
}

// addRowids makes a hidden rowid the first column of its table if a copy needs it. Other tables do without, because
// rows with rowids cannot be added to a table that has rows.
//
// A copy needs the rowids to which the schema refers. If whole is true, objects are the whole database, and its rows may
// refer to rowids too: those of a table without a primary key, and from a virtual table, those of any table.
func addRowids(ctx context.Context, db database, objects []schemaObject, whole bool) error {
	var tables []*schemaTable
	var names []string
	for _, obj := range objects {
		if obj.table != nil && !isVirtual(obj.sql) && obj.name != sequenceTable && len(obj.table.columns) < maxColumns {
			tables = append(tables, obj.table)
			names = append(names, obj.name)
		}
	}
	rowids, err := readRowids(ctx, db, names...)
	if err != nil {
		return err
	}
	schema := objects
	if !whole {
		if schema, err = listSchema(ctx, db, "type <> 'index'"); err != nil {
			return err
		}
	}
	referred := referredByRowid(schema)
	hasVirtual := slices.ContainsFunc(schema, func(obj schemaObject) bool { return isVirtual(obj.sql) })
	for _, t := range tables {
		needed := referred[syntax.FoldName(t.name)] || whole && (hasVirtual || !rowids[t.name].keyed)
		if rowid := rowids[t.name].hiddenName(); rowid != "" && needed {
			t.withoutRowid = &schemaTable{name: t.name, columns: t.columns}
			t.columns = slices.Concat([]string{rowid}, t.columns)
		}
	}
	return nil
}

// omitImpliedRowids removes the column of addRowids from the rows that get the same rowid without it.
func omitImpliedRowids(rows iter.Seq2[tableRow, error]) iter.Seq2[tableRow, error] {
	return func(yield func(tableRow, error) bool) {
		highest := map[*schemaTable]int64{}
		for r, err := range rows {
			if t := r.table; err == nil && t.withoutRowid != nil {
				var rowid int64
				rowid, err = strconv.ParseInt(string(r.values[0]), 10, 64)
				last, seen := highest[t]
				if rowid > last && rowid-1 == last {
					r = tableRow{t.withoutRowid, r.values[1:]}
				}
				if rowid > last || !seen {
					highest[t] = rowid
				}
			}
			if !yield(r, err) {
				return
			}
		}
	}
}
