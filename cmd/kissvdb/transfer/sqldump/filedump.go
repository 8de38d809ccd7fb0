package sqldump

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
)

// OfFile returns the statements that copy the file to a cluster. If inParts is set, the statements are
// ordered so that they can be split into transactions at any point without violating a foreign key.
func OfFile(ctx context.Context, f *sqldb.File, inParts bool) iter.Seq2[row.Statement, error] {
	return func(yield func(row.Statement, error) bool) {
		objects, err := sqldb.ReadSchema(ctx, f)
		if err == nil {
			err = sqldb.FixQuotes(ctx, objects)
		}
		if err != nil {
			yield(row.Statement{}, err)
			return
		}
		var indexes []row.Statement
		for i, obj := range objects {
			if obj.Table != nil {
				if err := chooseColumns(ctx, f, obj, inParts); err != nil {
					yield(row.Statement{}, err)
					return
				}
			} else if inParts && obj.Kind == "index" {
				// Create indexes before inserting rows: a foreign key may need the index, and building it
				// on a full table may exceed the limits of a request.
				indexes = append(indexes, row.Statement{SQL: obj.SQL})
				objects[i].SQL = ""
			}
		}
		data := func(tables []*sqldb.Table) iter.Seq2[row.Statement, error] {
			if inParts {
				return concat(sequence(indexes), insertsInParts(ctx, f, tables))
			}
			return inserts(f.Rows(ctx, tables))
		}
		concat(dumpSchema(objects, data), dumpVersions(ctx, f))(yield)
	}
}

// chooseColumns decides which columns the INSERT statements for a table list. If the rows could get
// different rowids when inserted, it adds the rowid to the column list. Otherwise it marks the table as
// needing no column list.
func chooseColumns(ctx context.Context, f *sqldb.File, obj sqldb.Object, inParts bool) error {
	t := obj.Table
	if sqldb.IsVirtual(obj.SQL) || t.Name == sqldb.SequenceTable {
		return nil
	}
	t.Positional = true
	rowids, err := sqldb.ReadRowids(ctx, f, t.Name)
	rowid := rowids[t.Name].HiddenName()
	if err != nil || rowid == "" {
		return err
	}
	// An import in parts goes on after a rejected row. The following rows must keep their rowids if a later merge has
	// no primary key to recognize them by.
	mustKeep := inParts && !f.Exists(ctx, "SELECT 1 FROM pragma_table_info("+row.Literal(row.Quote(t.Name))+") WHERE pk")
	// Inserting the rows in order reproduces rowids that run from 1 without gaps. The query avoids indexes, which
	// may be damaged.
	t.Positional = !mustKeep && f.Exists(ctx, "SELECT count(*) FROM "+sqlite3.QuoteIdentifier(t.Name)+
		" NOT INDEXED HAVING count(*) = 0 OR min("+rowid+") = 1 AND max("+rowid+") = count(*)")
	if !t.Positional {
		t.Columns = slices.Insert(t.Columns, 0, rowid)
	}
	return nil
}

// insertsInParts returns the statements that insert the rows of tables, in an order that can be split into
// transactions at any point. tables must be in dependency order.
func insertsInParts(ctx context.Context, f *sqldb.File, tables []*sqldb.Table) iter.Seq2[row.Statement, error] {
	var parts []iter.Seq2[row.Statement, error]
	for _, group := range f.Groups(ctx, tables) {
		if !group.Held {
			parts = append(parts, inserts(f.Rows(ctx, group.Tables)))
			continue
		}
		var move []string
		for _, t := range group.Tables {
			holdingName := fmt.Sprintf("_import_%d_%s", slices.Index(tables, t), t.Name)
			holding := &sqldb.Table{Name: holdingName, Columns: t.Columns}
			name := sqlite3.QuoteIdentifier(holding.Name)
			parts = append(parts, sequence([]row.Statement{{SQL: holding.Create()}}),
				insertsInto(holding, f.Rows(ctx, []*sqldb.Table{t})))
			move = append(move, t.Insert()+" SELECT * FROM "+name, "DROP TABLE "+name)
		}
		parts = append(parts, sequence([]row.Statement{{SQL: bulk.CheckKeysLast, Then: move}}))
	}
	return concat(parts...)
}

// insertsInto returns INSERTs that put rows into t instead of their own table.
func insertsInto(t *sqldb.Table, rows iter.Seq2[sqldb.TableRow, error]) iter.Seq2[row.Statement, error] {
	return inserts(func(yield func(sqldb.TableRow, error) bool) {
		for r, err := range rows {
			if !yield(sqldb.TableRow{Table: t, Values: r.Values}, err) {
				return
			}
		}
	})
}
