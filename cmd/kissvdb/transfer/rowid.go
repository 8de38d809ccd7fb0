package transfer

import "context"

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
