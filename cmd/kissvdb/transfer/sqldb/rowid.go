package sqldb

import (
	"context"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// withoutRowid returns an SQL condition that is true for a WITHOUT ROWID table, which SQLite stores as an index. name is
// an SQL expression. PRAGMA table_list would be too slow, because it examines the whole schema on every call.
func withoutRowid(name string) string {
	return "EXISTS (SELECT 1 FROM pragma_index_info(" + name + "))"
}

// A Rowid tells how SQL can access the rowid of an ordinary table.
type Rowid struct {
	name    string // empty if the table has no rowid, or if its columns take all three names of the rowid
	aliased bool   // whether the table has an INTEGER PRIMARY KEY
	Keyed   bool   // whether the table has any primary key
}

// HiddenName returns the name of the rowid, or "" if the rowid is also a column.
func (r Rowid) HiddenName() string {
	if r.aliased {
		return ""
	}
	return r.name
}

// ReadRowids describes the rowid of each table. It needs only one query.
func ReadRowids(ctx context.Context, db DB, tables ...string) (map[string]Rowid, error) {
	rowids := map[string]Rowid{}
	if len(tables) == 0 {
		return rowids, nil
	}
	var names []string
	for _, table := range tables {
		names = append(names, "("+row.Literal(row.Quote(table))+")")
	}
	free := "SELECT column1 FROM (VALUES ('rowid'), ('_rowid_'), ('oid'))" +
		" WHERE column1 NOT IN (SELECT lower(name) FROM pragma_table_xinfo(t.column1)) AND NOT " + withoutRowid("t.column1")
	const key = "SELECT 1 FROM pragma_table_info(t.column1) WHERE pk"
	// An INTEGER PRIMARY KEY is the only kind of primary key that needs no index.
	const alias = key + " AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.column1) WHERE origin = 'pk')"
	query := "SELECT t.column1, coalesce((" + free + "), ''), EXISTS (" + alias + "), EXISTS (" + key + ")" +
		" FROM (VALUES " + strings.Join(names, ",") + ") t"
	for r, err := range db.Query(ctx, query) {
		if err != nil {
			return nil, err
		}
		rowids[row.Unquote(r[0])] = Rowid{name: row.Unquote(r[1]), aliased: string(r[2]) == "1", Keyed: string(r[3]) == "1"}
	}
	return rowids, nil
}
