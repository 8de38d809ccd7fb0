package transfer

import (
	"context"
	"iter"
	"slices"
	"strconv"
)

// withoutRowid returns an SQL condition that is true for a WITHOUT ROWID table, which SQLite stores as an index.
// PRAGMA table_list would be too slow, because it examines the whole schema on every call.
func withoutRowid(table string) string {
	return "EXISTS (SELECT 1 FROM pragma_index_info(" + literal(quote(table)) + "))"
}

// rowidName returns a name under which SQL can access the rowid of a table. It returns "" if the table has no
// rowid, or if its columns take all three names of the rowid.
func rowidName(ctx context.Context, db database, table string) (string, error) {
	name := literal(quote(table))
	free, err := queryTexts(ctx, db, "SELECT column1 FROM (VALUES ('rowid'), ('_rowid_'), ('oid'))"+
		" WHERE column1 NOT IN (SELECT lower(name) FROM pragma_table_xinfo("+name+"))"+
		" AND NOT "+withoutRowid(table))
	if err != nil || len(free) == 0 {
		return "", err
	}
	return free[0], nil
}

// hasRowidAlias reports whether a table has an INTEGER PRIMARY KEY, which is the only kind of primary key that
// needs no index.
func hasRowidAlias(ctx context.Context, db database, table string) (bool, error) {
	name := literal(quote(table))
	aliases, err := queryTexts(ctx, db, "SELECT name FROM pragma_table_info("+name+") WHERE pk"+
		" AND NOT EXISTS (SELECT 1 FROM pragma_index_list("+name+") WHERE origin = 'pk')")
	return len(aliases) > 0, err
}

// hiddenRowid returns the name of the rowid of obj, or "" unless it is an ordinary table whose rowid is not a column.
func hiddenRowid(ctx context.Context, db database, obj schemaObject) (string, error) {
	if obj.table == nil || isVirtual(obj.sql) || obj.name == sequenceTable {
		return "", nil
	}
	if aliased, err := hasRowidAlias(ctx, db, obj.name); err != nil || aliased {
		return "", err
	}
	return rowidName(ctx, db, obj.name)
}

// addRowid makes a hidden rowid the first column of obj. Full-text tables and R*Trees refer to rows by their rowids, so
// a copy must keep them.
func addRowid(ctx context.Context, db database, obj schemaObject) error {
	rowid, err := hiddenRowid(ctx, db, obj)
	if err != nil || rowid == "" || len(obj.table.columns) == maxColumns {
		return err
	}
	t := obj.table
	t.withoutRowid = &schemaTable{name: t.name, columns: t.columns}
	t.columns = slices.Concat([]string{rowid}, t.columns)
	return nil
}

// omitImpliedRowids removes the column of addRowid from the rows that get the same rowid without it.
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
