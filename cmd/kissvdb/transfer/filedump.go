package transfer

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/ncruces/go-sqlite3"
)

// dumpFile returns the statements that copy the file to a cluster. If inParts is set, the statements are
// ordered so that they can be split into transactions at any point without violating a foreign key.
func dumpFile(ctx context.Context, f *sqliteFile, inParts bool) iter.Seq2[dumpStatement, error] {
	return func(yield func(dumpStatement, error) bool) {
		objects, err := readSchema(ctx, f)
		if err == nil {
			err = fixQuotes(ctx, objects)
		}
		if err != nil {
			yield(dumpStatement{}, err)
			return
		}
		var indexes []dumpStatement
		for i, obj := range objects {
			if obj.table != nil {
				if err := chooseColumns(ctx, f, obj, inParts); err != nil {
					yield(dumpStatement{}, err)
					return
				}
			} else if inParts && obj.kind == "index" {
				// Create indexes before inserting rows: a foreign key may need the index, and building it
				// on a full table may exceed the limits of a request.
				indexes = append(indexes, dumpStatement{sql: obj.sql})
				objects[i].sql = ""
			}
		}
		data := func(tables []*schemaTable) iter.Seq2[dumpStatement, error] {
			if inParts {
				return concat(sequence(indexes), insertsInParts(ctx, f, tables))
			}
			return inserts(f.rows(ctx, tables))
		}
		concat(dumpSchema(objects, data), dumpVersions(ctx, f))(yield)
	}
}

// chooseColumns decides which columns the INSERT statements for a table list. If the rows could get
// different rowids when inserted, it adds the rowid to the column list. Otherwise it marks the table as
// needing no column list.
func chooseColumns(ctx context.Context, f *sqliteFile, obj schemaObject, inParts bool) error {
	t := obj.table
	if isVirtual(obj.sql) || t.name == sequenceTable {
		return nil
	}
	t.positional = true
	rowids, err := readRowids(ctx, f, t.name)
	rowid := rowids[t.name].hiddenName()
	if err != nil || rowid == "" {
		return err
	}
	// An import in parts goes on after a rejected row. The following rows must keep their rowids if a later merge has
	// no primary key to recognize them by.
	mustKeep := inParts && !f.exists(ctx, "SELECT 1 FROM pragma_table_info("+literal(quote(t.name))+") WHERE pk")
	// Inserting the rows in order reproduces rowids that run from 1 without gaps. The query avoids indexes, which
	// may be damaged.
	t.positional = !mustKeep && f.exists(ctx, "SELECT count(*) FROM "+sqlite3.QuoteIdentifier(t.name)+
		" NOT INDEXED HAVING count(*) = 0 OR min("+rowid+") = 1 AND max("+rowid+") = count(*)")
	if !t.positional {
		t.columns = slices.Insert(t.columns, 0, rowid)
	}
	return nil
}

// insertsInParts returns the statements that insert the rows of tables, in an order that can be split into
// transactions at any point. tables must be in dependency order.
func insertsInParts(ctx context.Context, f *sqliteFile, tables []*schemaTable) iter.Seq2[dumpStatement, error] {
	var parts []iter.Seq2[dumpStatement, error]
	for _, group := range f.groups(ctx, tables) {
		if !group.held {
			parts = append(parts, inserts(f.rows(ctx, group.tables)))
			continue
		}
		var move []string
		for _, t := range group.tables {
			holdingName := fmt.Sprintf("_import_%d_%s", slices.Index(tables, t), t.name)
			holding := &schemaTable{name: holdingName, columns: t.columns}
			name := sqlite3.QuoteIdentifier(holding.name)
			parts = append(parts, sequence([]dumpStatement{{sql: holding.create()}}),
				insertsInto(holding, f.rows(ctx, []*schemaTable{t})))
			move = append(move, t.insert()+" SELECT * FROM "+name, "DROP TABLE "+name)
		}
		parts = append(parts, sequence([]dumpStatement{{sql: checkKeysLast, then: move}}))
	}
	return concat(parts...)
}

// insertsInto returns INSERTs that put rows into t instead of their own table.
func insertsInto(t *schemaTable, rows iter.Seq2[tableRow, error]) iter.Seq2[dumpStatement, error] {
	return inserts(func(yield func(tableRow, error) bool) {
		for r, err := range rows {
			if !yield(tableRow{table: t, values: r.values}, err) {
				return
			}
		}
	})
}
