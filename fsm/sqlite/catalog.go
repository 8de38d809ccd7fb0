package sqlite

import (
	"bytes"
	"errors"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// The replay log is a table, so SQLite lists it. Clients read virtual tables instead, which have the same
// names and leave it out. SQLite looks for a virtual table only if it finds no real one, so the schema
// table has another name while their statements are compiled.

// formatCatalog is the format from which records do so.
const formatCatalog = 8

// openSteps is the cost of a scan of the catalog, which compiles a statement.
const openSteps = 200

// catalog is the state of these virtual tables on a connection.
type catalog struct {
	off  bool // statements see the replay log
	used bool // the statement that is being compiled reads one of them
}

// listing is a virtual table with the rows of a query, whose second column is a name.
type listing struct {
	c        *conn
	columns  string
	query    string
	argument int // the hidden column that selects a name, or none
	rowID    int // the column of the query with the row id, or none
}

// sqlDatabaseList takes the place of PRAGMA database_list.
const sqlDatabaseList = "SELECT 0 AS seq, 'main' AS name, '' AS file"

const none = -2 // -1 is the row id

func (c *conn) registerCatalog() error {
	schema := listing{
		c: c, columns: "type TEXT, name TEXT, tbl_name TEXT, rootpage INT, sql TEXT",
		query: "SELECT *, rowid FROM main.sqlite_master", argument: none, rowID: 5,
	}
	tables := listing{
		c: c, columns: "schema, name, type, ncol, wr, strict, arg HIDDEN",
		query: "PRAGMA table_list", argument: 6, rowID: none,
	}
	databases := listing{ // without the path of this node's file
		c: c, columns: "seq, name, file", query: sqlDatabaseList, argument: none, rowID: none,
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
	return sqlite3.CreateModule(l.c.db, name, nil, connect) //nolint:staticcheck // the method needs Go 1.27
}

// BestIndex implements sqlite3.VTab. There is only the full scan, which takes the argument if there is one.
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
	l.c.host.spend(openSteps)
	return &listingCursor{listing: l, rows: statement{Stmt: stmt, listsTables: !l.c.catalog.off}}, nil
}

// listingCursor implements sqlite3.VTabCursor.
type listingCursor struct {
	*listing
	rows  statement
	only  *string // the name that is selected; nil = all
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

// sameTable reports whether a name selects a table of PRAGMA table_list.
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
	k.c.host.spend(len(k.rows.ColumnRawText(n)) / writtenPerStep)
	return nil
}

// RowID implements sqlite3.VTabCursor.
func (k *listingCursor) RowID() (int64, error) {
	if k.rowID == none {
		return k.count, nil
	}
	return k.rows.ColumnInt64(k.rowID), nil
}

// Close implements io.Closer.
func (k *listingCursor) Close() error { return k.rows.Close() }

// Step is that of the engine, but a list of tables skips the replay log.
func (s *statement) Step() bool {
	for s.Stmt.Step() {
		if !s.listsTables || !syntax.IsStoreTable(s.ColumnText(1)) {
			return true
		}
	}
	return false
}

// compileWithCatalog is compile for a statement that will run. If that reads the catalog, SQLite must
// not compile it again.
func (c *conn) compileWithCatalog(sql string) (stmt *sqlite3.Stmt, readsCatalog bool, err error) {
	if c.catalog.off || !syntax.RunsQueries(sql) {
		stmt, err = c.compile(sql)
		return stmt, false, err
	}
	if err := c.loadSchema(); err != nil {
		return nil, false, err
	}
	reveal := c.host.hideSchemaTable()
	if syntax.FirstWord(sql) == "CREATE" { // SQLite updates that table after it has resolved the query
		c.authorizer.onSelect = reveal
	}
	c.catalog.used = false
	stmt, err = c.compile(sql)
	c.authorizer.onSelect = nil
	reveal()
	if err != nil && strings.Contains(strings.ToLower(err.Error()), "no such column: sqlite_") {
		stmt, err = c.compile(sql) // only the real table may be called by both names at once
		return stmt, true, err
	}
	return stmt, c.catalog.used, err
}

// loadSchema reads the schema, unless the connection has it.
func (c *conn) loadSchema() error {
	if c.host.schemaIsLoaded() {
		return nil
	}
	return c.db.Exec("SELECT 1 FROM sqlite_schema WHERE 0")
}

// Offsets in Db, Schema, HashElem and Vdbe.
const (
	databaseSchema = 12 // Db.pSchema
	schemaTables   = 16 // Schema.tblHash.first
	schemaFlags    = 78
	schemaCache    = 80 // Schema.cache_size
	elementNext    = 0
	elementKey     = 12
	programMasks   = 220 // Vdbe.expmask, and a second mask

	flagSchemaLoaded = 0x01
)

// The names of the schema table, as C strings.
const (
	schemaName = "sqlite_master\x00"
	hiddenName = "sqlite_hidden\x00" // no client can create a table with this prefix
)

func (h *host) schemaIsLoaded() bool {
	return h.env.Buf[h.follow(dbDatabases, databaseSchema)+schemaFlags]&flagSchemaLoaded != 0
}

// hideSchemaTable renames the schema table until reveal is called, which may be done twice.
func (h *host) hideSchemaTable() (reveal func()) {
	h.renameTable(schemaName, hiddenName)
	return func() { h.renameTable(hiddenName, schemaName) } // the schema may have been loaded again
}

// renameTable overwrites the name of a table in memory, if there is one. The names have the same length.
func (h *host) renameTable(from, to string) {
	for at := h.follow(dbDatabases, databaseSchema, schemaTables); at != 0; at = h.get32(at + elementNext) {
		if name := h.env.Buf[h.get32(at+elementKey):]; bytes.HasPrefix(name, []byte(from)) {
			copy(name, to)
			return
		}
	}
}

// keepPlan prevents SQLite from compiling a statement again for the values of its parameters.
func (h *host) keepPlan(program uint32) { h.put64(int32(program+programMasks), 0) }
