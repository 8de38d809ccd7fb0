package sqldump

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// referredByRowid returns the folded names of the tables to whose rowids a schema may refer. They are the external
// content of full-text tables, and the names in each view or trigger that mentions a rowid.
func referredByRowid(all []sqldb.Object) map[string]bool {
	referred := map[string]bool{}
	for _, obj := range all {
		if content := sqldb.ParseVirtual(obj.SQL).ExternalContent(); content != "" {
			referred[syntax.FoldName(content)] = true
		}
		if obj.Kind != "view" && obj.Kind != "trigger" {
			continue
		}
		names := map[string]bool{}
		for token := range syntax.Tokens(obj.SQL) {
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
func addRowids(ctx context.Context, db sqldb.DB, objects []sqldb.Object, whole bool) error {
	var tables []*sqldb.Table
	var names []string
	for _, obj := range objects {
		if obj.Table != nil && !sqldb.IsVirtual(obj.SQL) && obj.Name != sqldb.SequenceTable && len(obj.Table.Columns) < row.MaxColumns {
			tables = append(tables, obj.Table)
			names = append(names, obj.Name)
		}
	}
	rowids, err := sqldb.ReadRowids(ctx, db, names...)
	if err != nil {
		return err
	}
	all := objects
	if !whole {
		if all, err = sqldb.ListSchema(ctx, db, "type <> 'index'"); err != nil {
			return err
		}
	}
	referred := referredByRowid(all)
	hasVirtual := slices.ContainsFunc(all, func(obj sqldb.Object) bool { return sqldb.IsVirtual(obj.SQL) })
	for _, t := range tables {
		needed := referred[syntax.FoldName(t.Name)] || whole && (hasVirtual || !rowids[t.Name].Keyed)
		if rowid := rowids[t.Name].HiddenName(); rowid != "" && needed {
			t.WithoutRowid = &sqldb.Table{Name: t.Name, Columns: t.Columns}
			t.Columns = slices.Concat([]string{rowid}, t.Columns)
		}
	}
	return nil
}

// omitImpliedRowids removes the column of addRowids from the rows that get the same rowid without it.
func omitImpliedRowids(rows iter.Seq2[sqldb.TableRow, error]) iter.Seq2[sqldb.TableRow, error] {
	return func(yield func(sqldb.TableRow, error) bool) {
		highest := map[*sqldb.Table]int64{}
		for r, err := range rows {
			if t := r.Table; err == nil && t.WithoutRowid != nil {
				var rowid int64
				rowid, err = strconv.ParseInt(string(r.Values[0]), 10, 64)
				last, seen := highest[t]
				if rowid > last && rowid-1 == last {
					r = sqldb.TableRow{Table: t.WithoutRowid, Values: r.Values[1:]}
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
