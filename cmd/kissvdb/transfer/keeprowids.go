package transfer

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// referredByRowid returns the folded names of the tables to whose rowids a schema may refer. They are the external
// content of full-text tables, and the names in each view or trigger that mentions a rowid.
func referredByRowid(all []schemaObject) map[string]bool {
	referred := map[string]bool{}
	for _, obj := range all {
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
	all := objects
	if !whole {
		if all, err = listSchema(ctx, db, "type <> 'index'"); err != nil {
			return err
		}
	}
	referred := referredByRowid(all)
	hasVirtual := slices.ContainsFunc(all, func(obj schemaObject) bool { return isVirtual(obj.sql) })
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
					r = tableRow{table: t.withoutRowid, values: r.values[1:]}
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
