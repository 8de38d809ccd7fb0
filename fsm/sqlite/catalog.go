package sqlite

import (
	"errors"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// The replay log is an ordinary table, so SQLite lists it in sqlite_master and similar catalogs. To hide
// it, clients read virtual tables that have the same names but omit the replay log. SQLite looks for a
// virtual table only if no real table has the name, so the real schema table is renamed while a client's
// statement is compiled.

// openSteps is the cost, in VM steps, of opening a catalog table, which involves compiling a statement.
const openSteps = 200

// catalog is the per-connection state of the virtual catalog tables.
type catalog struct {
	off  bool // true if the catalogs show the internal replayTable instead of hiding it
	used bool // true if the statement being compiled reads a virtual catalog table
}

// listing is a virtual catalog table that returns the rows of query. The query's second column must be the
// name of the listed object.
type listing struct {
	c        *conn
	columns  string
	query    string
	argument int // the index of the hidden column that filters by name, or noColumn
	rowID    int // the index of the query's row id column, or noColumn
}

// sqlDatabaseList takes the place of PRAGMA database_list.
const sqlDatabaseList = "SELECT 0 AS seq, 'main' AS name, '' AS file"

// noColumn is a column index that matches no column. It is not -1, which SQLite uses for the row id.
const noColumn = -2

func (c *conn) registerCatalog() error {
	schema := listing{
		c: c, columns: "type TEXT, name TEXT, tbl_name TEXT, rootpage INT, sql TEXT",
		query: "SELECT *, rowid FROM main.sqlite_master", argument: noColumn, rowID: 5,
	}
	tables := listing{
		c: c, columns: "schema, name, type, ncol, wr, strict, arg HIDDEN",
		query: "PRAGMA table_list", argument: 6, rowID: noColumn,
	}
	databases := listing{ // This listing omits the path of the node's database file.
		c: c, columns: "seq, name, file", query: sqlDatabaseList, argument: noColumn, rowID: noColumn,
	}
	return errors.Join(
		schema.register("sqlite_master"), schema.register("sqlite_schema"),
		tables.register("pragma_table_list"), databases.register("pragma_database_list"),
	)
}

func (l *listing) register(name string) error {
	connect := func(db *sqlite3.Conn, _, _, _ string, _ ...string) (*listing, error) {
		return l, errors.Join(db.DeclareVTab("CREATE TABLE x("+l.columns+")"), db.VTabConfig(sqlite3.VTAB_INNOCUOUS))
	}
	return l.c.db.CreateModule(name, nil, connect)
}

// BestIndex implements sqlite3.VTab. It always chooses a full scan, and passes an equality constraint on
// the hidden argument column to Filter.
func (l *listing) BestIndex(index *sqlite3.IndexInfo) error {
	l.c.catalog.used = true
	for i, constraint := range index.Constraint {
		if constraint.Column != l.argument || constraint.Op != sqlite3.INDEX_CONSTRAINT_EQ {
			continue
		}
		if !constraint.Usable {
			return sqlite3.CONSTRAINT
		}
		index.ConstraintUsage[i] = sqlite3.IndexConstraintUsage{ArgvIndex: 1, Omit: true}
		break
	}
	return nil
}

// Open implements sqlite3.VTab.
func (l *listing) Open() (sqlite3.VTabCursor, error) {
	stmt, _, err := l.c.db.Prepare(l.query)
	if err != nil {
		return nil, err
	}
	l.c.host.Spend(openSteps)
	return &listingCursor{listing: l, rows: statement{Stmt: stmt, listsTables: !l.c.catalog.off}}, nil
}

// listingCursor implements sqlite3.VTabCursor.
type listingCursor struct {
	*listing
	rows  statement
	only  *string // the table name to filter by, or nil for all rows
	count int64
	ended bool
}

// Filter implements sqlite3.VTabCursor.
func (k *listingCursor) Filter(_ int, _ string, args ...sqlite3.Value) error {
	if err := k.rows.Reset(); err != nil {
		return err
	}
	k.only, k.count = nil, 0
	if len(args) > 0 && args[0].Type() != sqlite3.NULL {
		k.only = new(args[0].Text())
	}
	return k.Next()
}

// Next implements sqlite3.VTabCursor.
func (k *listingCursor) Next() error {
	for k.count++; k.rows.Step(); {
		if k.only == nil || sameTable(*k.only, k.rows.ColumnText(1)) {
			k.ended = false
			return nil
		}
	}
	k.ended = true
	return k.rows.Err()
}

// sameTable reports whether two names refer to the same table. The second name comes from PRAGMA table_list,
// which reports sqlite_master as sqlite_schema.
func sameTable(name, listed string) bool {
	return strings.Replace(syntax.FoldName(name), "sqlite_master", "sqlite_schema", 1) == syntax.FoldName(listed)
}

// EOF implements sqlite3.VTabCursor.
func (k *listingCursor) EOF() bool { return k.ended }

// Column implements sqlite3.VTabCursor.
func (k *listingCursor) Column(ctx sqlite3.Context, n int) error {
	if n == k.argument {
		return nil
	}
	ctx.ResultValue(k.rows.ColumnValue(n))
	k.c.host.Spend(len(k.rows.ColumnRawText(n)) / engine.WrittenPerStep)
	return nil
}

// RowID implements sqlite3.VTabCursor.
func (k *listingCursor) RowID() (int64, error) {
	if k.rowID == noColumn {
		return k.count, nil
	}
	return k.rows.ColumnInt64(k.rowID), nil
}

// Close implements io.Closer.
func (k *listingCursor) Close() error { return k.rows.Close() }

// Step is like sqlite3.Stmt.Step, but skips the row of the replay log if the statement lists tables.
func (s *statement) Step() bool {
	for s.Stmt.Step() {
		if !s.listsTables || !syntax.IsStoreTable(s.ColumnText(1)) {
			return true
		}
	}
	return false
}

// compileWithCatalog is like compile, but redirects reads of the schema table to the virtual catalog
// tables. If readsCatalog is true, the caller must prevent SQLite from recompiling the statement, which
// would undo the redirection.
func (c *conn) compileWithCatalog(sql string) (stmt *sqlite3.Stmt, readsCatalog bool, err error) {
	if c.catalog.off || !syntax.RunsQueries(sql) {
		stmt, err = c.compile(sql)
		return stmt, false, err
	}
	if err := c.loadSchema(); err != nil {
		return nil, false, err
	}
	reveal := c.host.HideSchemaTable()
	// CREATE TABLE AS needs the real schema table again once its SELECT has been resolved.
	if syntax.FirstWord(sql) == "CREATE" {
		c.authorizer.onSelect = reveal
	}
	c.catalog.used = false
	stmt, err = c.compile(sql)
	c.authorizer.onSelect = nil
	reveal()
	if err != nil && strings.Contains(strings.ToLower(err.Error()), "no such column: sqlite_") {
		// The statement might use both names of the schema table, as in "SELECT sqlite_master.name
		// FROM sqlite_schema". SQLite accepts that for the real schema table, but not for the
		// virtual table that stands in for it. So compile the statement again with the real table.
		stmt, err = c.compile(sql)
		return stmt, true, err
	}
	return stmt, c.catalog.used, err
}

// loadSchema makes SQLite load the schema, unless it is already loaded.
func (c *conn) loadSchema() error {
	if c.host.SchemaIsLoaded() {
		return nil
	}
	return c.db.Exec("SELECT 1 FROM sqlite_schema WHERE 0")
}
