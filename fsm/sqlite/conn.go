package sqlite

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/engine"
	"github.com/kissvdb/kissvdb/fsm/sqlite/sqlmath"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// busyTimeout is how long a connection waits for a lock that is held by another program, or by a
// connection that is recovering the WAL index. Recovery runs whenever the first connection opens, which
// includes a reconnect of the writer while no other connection is open.
const busyTimeout = 10 * time.Second

// conn is a connection to the database. The rest of the package uses the engine only
// through it. It is used by one goroutine at a time.
type conn struct {
	abandoned bool // true once the engine is freed; only abandon and close may then be called

	db      *sqlite3.Conn
	host    engine.Host
	scratch *scratch

	authorizer authorizer
	catalog    catalog
	cacheBytes int64                    // the size of the page cache, if resizeCache has set it
	own        map[string]*sqlite3.Stmt // internal statements, by text
	cached     map[string]*statement    // client statements, by text
	changes    int64                    // total changes of the connection when the current record began
	// suspect is true if SQLite has logged that a page is malformed. conn.refusal then checks whether the
	// file is really damaged.
	suspect bool

	// schemaChanges is the value that readers.schemaChanges had when this read connection last loaded the
	// schema.
	schemaChanges uint64
}

// statement is a compiled client statement.
type statement struct {
	*sqlite3.Stmt
	program     engine.Program
	counts      bool     // the statement sets SQLite's count of changed rows
	schema      bool     // the statement changes the schema or the planner's statistics
	readsFrom   []string // tables that are read, including through views and triggers
	writes      []string // tables whose rows may change, including through triggers and foreign keys
	alters      []string // tables that are altered, dropped, or made by CREATE TABLE AS
	creates     string   // the table that the statement creates
	defines     string   // the table, index, view or trigger that the statement creates
	drops       bool     // the statement drops the table alters[0]
	temporary   bool     // the statement creates, changes or drops a temporary object
	once        bool     // the statement must not be cached
	listsTables bool     // the statement is PRAGMA table_list
	params      int
	bound       int    // bytes of bound parameters
	size        int    // the size of the compiled program in bytes; 0 until quota.compile measures it
	paidBy      *quota // the last quota that was charged for compiling the statement
}

// open connects to the database at loc. memory is the engine's limit in bytes.
func open(loc location, memory int64) (*conn, error) {
	scratch, name := newScratch(loc)
	db, err := openEngine(name, memory+engine.StackSpace)
	if err != nil {
		scratch.close()
		return nil, err
	}
	c := &conn{db: db, scratch: scratch, own: map[string]*sqlite3.Stmt{}, cached: map[string]*statement{}}
	c.authorizer.host = &c.host
	switch err := recovering(c.configure); {
	case isEnginePanic(err):
		return nil, errors.Join(errLargeSchema, c.abandon())
	case err != nil:
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

// errLargeSchema is returned by a connection that cannot load the schema.
var errLargeSchema = refuseAs(sqlite3.NOMEM, "the schema takes too much memory: drop large views or triggers")

// fileURI returns the URI of the database at path.
func fileURI(path string, query url.Values) string {
	return (&url.URL{Scheme: "file", OmitHost: true, Path: path, RawQuery: query.Encode()}).String()
}

func (c *conn) configure() error {
	if err := c.db.BusyTimeout(busyTimeout); err != nil {
		return err
	}
	for limit, value := range map[sqlite3.LimitCategory]int{
		sqlite3.LIMIT_LENGTH:              maxLength,
		sqlite3.LIMIT_SQL_LENGTH:          maxLength,
		sqlite3.LIMIT_LIKE_PATTERN_LENGTH: maxPattern,
		sqlite3.LIMIT_EXPR_DEPTH:          maxDepth,
		sqlite3.LIMIT_ATTACHED:            0,
	} {
		c.db.Limit(limit, value)
	}
	total := func() int64 { return c.db.TotalChanges() - c.changes }
	limits := engine.Limits{
		Length: maxLength, Pattern: maxPattern, SearchSteps: quickSteps + 1, CommandSteps: commandSteps,
	}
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
	c.clearCache()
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

// newStatement compiles a client's text, bypassing the cache.
func (c *conn) newStatement(sql string) (*statement, error) {
	stmt, readsCatalog, err := c.compileWithCatalog(sql)
	if err != nil {
		return nil, err
	}
	a := &c.authorizer
	s := &statement{
		Stmt: stmt, program: engine.ProgramOf(stmt), params: stmt.BindCount(), counts: syntax.CountsRows(sql), schema: a.schema,
		readsFrom: a.reads, writes: a.writes, alters: a.alters, creates: a.creates, drops: a.drops,
		temporary: a.temporary, once: a.scriptOnly || readsCatalog, listsTables: a.listsTables, defines: a.defines,
	}
	if readsCatalog {
		c.host.KeepPlan(s.program)
	}
	return s, nil
}

// compile compiles a client's text. It must be a single statement that clients may run.
func (c *conn) compile(sql string) (*sqlite3.Stmt, error) {
	if syntax.FirstWord(sql) == "VACUUM" {
		// VACUUM has to be rejected here, because SQLite does not consult the authorizer while compiling
		// it.
		return nil, errVacuum
	}
	c.authorizer.begin(sql)
	defer c.authorizer.end()
	stmt, tail, err := c.db.Prepare(sql)
	if err != nil {
		return nil, c.authorizer.explain(err)
	}
	if stmt == nil {
		return nil, errEmpty
	}
	if err := c.checkTail(tail); err != nil {
		return nil, errors.Join(err, stmt.Close())
	}
	return stmt, nil
}

// checkTail returns an error if a statement is followed by more than space and
// comments.
func (c *conn) checkTail(tail string) error {
	for tail != "" {
		next, rest, err := c.db.Prepare(tail)
		if next != nil || err != nil {
			return errors.Join(refuse("there is more behind the end of the statement"), next.Close())
		}
		if len(rest) == len(tail) {
			return nil
		}
		tail = rest
	}
	return nil
}

// bindAll binds all parameters of a statement.
func (s *statement) bindAll(params []record.SQLValue) error {
	if err := checkParams(s.params, len(params)); err != nil {
		return err
	}
	s.bound = 0
	for i := range params {
		var err error
		switch v := &params[i]; v.Type {
		case record.SQLNull:
			err = s.BindNull(i + 1)
		case record.SQLInteger:
			err = s.BindInt64(i+1, v.Int)
		case record.SQLReal:
			err = s.BindFloat(i+1, v.Real)
		case record.SQLText:
			err = s.BindText(i+1, string(v.Bytes))
		case record.SQLBlob:
			err = s.BindBlob(i+1, nonNil(v.Bytes))
		}
		if err != nil {
			return err
		}
		s.bound += len(params[i].Bytes)
	}
	return nil
}

func nonNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// results runs a statement and collects its rows.
func (c *conn) results(s *statement, left *budget) (res record.SQLResult, err error) {
	c.db.SetInterrupt(left)
	defer c.db.SetInterrupt(context.Background())
	limit := left.steps
	if left.quota != nil {
		limit = min(limit, quickSteps-left.quota.used)
	}
	c.host.Meter.Start(limit)
	defer c.host.StopMeter()
	c.host.ResetSteps()
	n := s.ColumnCount()
	if n == 0 {
		// The driver calls left.Err once before it runs the statement. That call must not count against the
		// budget.
		left.checks++
		return res, s.Exec()
	}
	for i := range n {
		res.Columns = append(res.Columns, s.ColumnName(i))
	}
	raw := make([]any, n)
	for left.checks++; s.Step(); left.checks++ {
		row, size, err := s.row(raw)
		if err == nil {
			err = left.addRow(size + n*left.perValue)
		}
		if err != nil {
			return res, err
		}
		res.Rows = append(res.Rows, row)
	}
	return res, s.Err()
}

// row returns a copy of the current row and its approximate size.
func (s *statement) row(raw []any) ([]record.SQLValue, int, error) {
	if err := s.ColumnsRaw(raw...); err != nil {
		return nil, 0, err
	}
	row, size := make([]record.SQLValue, len(raw)), 0
	for i, v := range raw {
		switch v := v.(type) {
		case nil:
		case int64:
			row[i] = record.SQLValue{Type: record.SQLInteger, Int: v}
		case float64:
			row[i] = record.SQLValue{Type: record.SQLReal, Real: v}
		case []byte:
			row[i] = record.SQLValue{Type: record.SQLText, Bytes: append([]byte{}, v...)}
			if s.ColumnType(i) == sqlite3.BLOB {
				row[i].Type = record.SQLBlob
			}
			size += len(v)
		}
		size += 8
	}
	return row, size, nil
}
