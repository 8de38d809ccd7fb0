package sqlite

import (
	"errors"
	"fmt"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/fsm/sqlite/sqlmath"
)

// busyTimeout is how long a connection waits for a lock that is held by another program, or by a
// connection that is recovering the WAL index. Recovery runs whenever the first connection opens, which
// includes a reconnect of the writer while no other connection is open.
const busyTimeout = 10 * time.Second

// conn is a configured connection to the database, which compiles and runs statements. It leaves transactions to its
// owner, and SQLite's internals to its host. It is used by one goroutine at a time.
type conn struct {
	abandoned bool // true once the engine is freed; only abandon and close may then be called

	db      *sqlite3.Conn
	host    engine.Host
	scratch *scratch

	authorizer authorizer
	catalog    catalog
	cacheBytes int64 // the size of the page cache, if resizeCache has set it
	// openedMemory is the memory that the engine had after it had first loaded the schema.
	openedMemory int64
	// mayCollect, unless it is nil, is called before memory is allocated for rows. Returning false interrupts the statement.
	mayCollect func(bytes int) bool

	own        map[string]*sqlite3.Stmt // internal statements, by text
	statements statementCache
	changes    int64 // total changes of the connection when the current record began
	// suspect is true if SQLite has logged that a page is malformed. conn.refusal then checks whether the
	// file is really damaged.
	suspect bool

	// schemaChanges is the value that Queries.schemaChanges had when this read connection last loaded the
	// schema.
	schemaChanges uint64
}

// open connects to the database at loc. memory is the engine's limit in bytes.
func open(loc dbfile.Location, memory int64) (*conn, error) {
	scratch, name := newScratch(loc)
	db, err := openEngine(name, memory+engine.StackSpace)
	if err != nil {
		scratch.close()
		return nil, err
	}
	c := &conn{db: db, scratch: scratch, own: map[string]*sqlite3.Stmt{}}
	c.statements = statementCache{c: c, byText: map[string]*statement{}}
	c.authorizer.host = &c.host
	switch err := recovering(c.configure); {
	case isEnginePanic(err):
		return nil, errors.Join(errLargeSchema, c.abandon())
	case err != nil:
		return nil, errors.Join(err, c.close())
	}
	c.openedMemory = c.host.Memory()
	return c, nil
}

// errLargeSchema is returned by a connection that cannot load the schema.
var errLargeSchema = refuseAs(sqlite3.NOMEM, "the schema takes too much memory: drop large views or triggers")

func (c *conn) configure() error {
	if err := c.db.BusyTimeout(busyTimeout); err != nil {
		return err
	}
	for limit, value := range map[sqlite3.LimitCategory]int{
		sqlite3.LIMIT_LENGTH:              MaxValueBytes,
		sqlite3.LIMIT_SQL_LENGTH:          maxStatementBytes,
		sqlite3.LIMIT_LIKE_PATTERN_LENGTH: maxPattern,
		sqlite3.LIMIT_EXPR_DEPTH:          maxDepth,
		sqlite3.LIMIT_ATTACHED:            0,
	} {
		c.db.Limit(limit, value)
	}
	total := func() int64 { return c.db.TotalChanges() - c.changes }
	limits := engine.Limits{Pattern: maxPattern, SearchSteps: quickSteps + 1, CommandSteps: commandSteps}
	if err := c.host.Install(c.db, limits); err != nil {
		return err
	}
	err := errors.Join(
		c.host.EnlargeStack(), c.host.ReplaceFunctions(c.db, total), c.registerCatalog(),
		sqlmath.Register(c.db), c.host.RegisterModules(c.db, c.authorizer.suspendClient),
	)
	if err != nil {
		return err
	}
	// Registering a module loads the schema, but SQLite recognizes a shadow table only if its module is
	// registered by then. Reset the schema now that all modules are registered.
	if err := c.db.Exec(sqlReloadSchema); err != nil {
		return err
	}
	if err := c.host.Verify(c.db); err != nil {
		return err
	}
	c.host.WrapFunctions()
	// Clients must not change the schema table or shadow tables.
	if _, err := c.db.Config(sqlite3.DBCONFIG_DEFENSIVE, true); err != nil {
		return err
	}
	return errors.Join(c.db.ConfigLog(c.noteLog), c.db.SetAuthorizer(c.authorizer.authorize))
}

// close closes the connection. An open transaction is rolled back.
func (c *conn) close() error {
	if c.abandoned {
		return nil
	}
	defer c.scratch.close()
	c.statements.clear()
	for _, s := range c.own {
		_ = s.Close() // Close only repeats the error of the statement's last Step.
	}
	clear(c.own)
	err := c.db.Close()
	if errors.Is(err, sqlite3.BUSY) && c.host.HasModulePrograms() {
		// SQLite never releases virtual tables whose statements refer to each other's table.
		return c.abandon()
	}
	return err
}

// abandon closes the files of a connection without calling the engine, which may have
// failed. An open transaction is lost, as after a crash.
func (c *conn) abandon() error {
	if c.abandoned {
		return nil
	}
	c.abandoned = true
	defer c.scratch.close()
	return c.host.Free()
}

// unlessAbandoned calls cleanUp if the engine still exists.
func (c *conn) unlessAbandoned(cleanUp func()) {
	if !c.abandoned {
		cleanUp()
	}
}

// closeStatement closes a statement, and ignores a panic of the engine.
func closeStatement(s *sqlite3.Stmt) {
	var err error
	defer guardEngine(&err)()
	_ = s.Close()
}

// exec runs an internal statement that returns no rows.
func (c *conn) exec(sql string, args ...any) error {
	s, err := c.bind(sql, args)
	if err != nil {
		return err
	}
	return s.Exec()
}

// queryRow runs an internal statement and returns its first row, or nil. The row is valid
// until the next call.
func (c *conn) queryRow(sql string, args ...any) ([]any, error) {
	s, err := c.bind(sql, args)
	if err != nil {
		return nil, err
	}
	if !s.Step() {
		return nil, errors.Join(s.Err(), s.Reset())
	}
	row := make([]any, s.ColumnCount())
	return row, errors.Join(s.Columns(row...), s.Reset())
}

// queryEach runs an internal query and calls fn for each row.
func (c *conn) queryEach(sql string, fn func(row *sqlite3.Stmt) error) error {
	s, _, err := c.db.Prepare(sql)
	if err != nil {
		return fmt.Errorf("%s: %w", sql, err)
	}
	for err == nil && s.Step() {
		err = fn(s)
	}
	return errors.Join(err, s.Err(), s.Close())
}

// bounded calls fn, and interrupts the statements that fn runs once they have used up the given budget.
func (c *conn) bounded(left *budget, fn func() error) error {
	defer c.db.SetInterrupt(c.db.SetInterrupt(left))
	return fn()
}

func (c *conn) bind(sql string, args []any) (*sqlite3.Stmt, error) {
	s := c.own[sql]
	if s == nil {
		var err error
		if s, _, err = c.db.Prepare(sql); err != nil {
			return nil, fmt.Errorf("%s: %w", sql, err)
		}
		c.own[sql] = s
	}
	for i, arg := range args {
		var err error
		switch v := arg.(type) {
		case uint64:
			err = s.BindInt64(i+1, int64(v))
		case []byte:
			err = s.BindBlob(i+1, v)
		default:
			err = fmt.Errorf("sqlite: bind a %T", arg)
		}
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// pragmaNumber returns the value of a pragma that is a number.
func (c *conn) pragmaNumber(name string) (n int64, err error) {
	err = c.queryEach("PRAGMA main."+name, func(row *sqlite3.Stmt) error {
		n = row.ColumnInt64(0)
		return nil
	})
	return n, err
}
