package sqldriver

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

// Limits of the statements that are sent in one request.
const (
	maxBatch      = 256 // with the pragmas around them, a node accepts 1,024
	maxBatchBytes = 1 << 20
)

// A kind determines how a statement is run.
type kind int

const (
	write   kind = iota
	read         // as a query
	control      // it begins or ends a transaction or a savepoint
	setting      // by the connection
	vacuum       // not at all, because each node looks after its own file
)

func (s *statement) kind() kind {
	switch s.verb() {
	case "SELECT", "VALUES", "EXPLAIN":
		return read
	case "PRAGMA":
		return s.pragmaKind()
	case "VACUUM":
		if len(s.Tokens) <= 2 { // without INTO
			return vacuum
		}
	}
	if actions[s.Word(0)] != "" {
		return control
	}
	return write
}

// A conn keeps the state that a connection to SQLite has. It belongs to no node.
type conn struct {
	*connector
	ownsConnector bool
	client        *client.Client // that of the connector, with the busy timeout
	busyTimeout   time.Duration

	tx           *transaction // nil = autocommit
	keys         keySettings
	lastInsertID int64
	changes      int64
}

// A runner is a client or its transaction.
type runner interface {
	QueryCursor(ctx context.Context, sql string, params ...any) (*client.Cursor, error)
	ExecAll(ctx context.Context, statements ...client.Statement) ([]client.Result, error)
}

func (c *conn) runner() runner {
	if c.tx != nil {
		return c.tx
	}
	return c.client
}

// Ping implements driver.Pinger.
func (c *conn) Ping(ctx context.Context) error {
	_, err := c.ExecContext(ctx, "SELECT 1", nil)
	return err
}

// Close implements driver.Conn.
func (c *conn) Close() (err error) {
	if c.tx != nil {
		err = c.rollback(context.Background())
	}
	if c.ownsConnector {
		err = errors.Join(err, c.connector.Close())
	}
	return err
}

// ExecContext implements driver.ExecerContext. As in SQLite, the result is that of the last
// INSERT, UPDATE or DELETE of the connection.
func (c *conn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	last, err := c.call(ctx, text, args)
	if err != nil {
		return nil, err
	}
	if err := drain(last); err != nil {
		return nil, convertError(err)
	}
	return result{c.lastInsertID, c.changes}, nil
}

// QueryContext implements driver.QueryerContext. It returns the rows of the last statement.
func (c *conn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	last, err := c.call(ctx, text, args)
	if err != nil {
		return nil, err
	}
	return last, nil
}

// call runs the text of an Exec or a Query. If that fails, even in one of its last rows, a
// transaction that it has begun is rolled back: the caller does not know of it, and the pool
// would pass it on to others.
func (c *conn) call(ctx context.Context, text string, args []driver.NamedValue) (*rows, error) {
	before := c.tx
	last, err := c.run(ctx, text, args)
	after := c.tx
	failed := func() {
		if c.tx == nil || c.tx != after {
			return
		}
		c.tx.confirmed = time.Time{}
		if c.tx != before {
			_ = c.rollback(ctx) // the caller gets the cause
		}
	}
	if err != nil {
		failed()
		return nil, convertError(err)
	}
	if c.tx != nil {
		c.tx.confirmed = time.Now()
	}
	last.failed = failed
	return last, nil
}

// run runs the statements of a text until one fails.
func (c *conn) run(ctx context.Context, text string, args []driver.NamedValue) (*rows, error) {
	all := split(text)
	if err := bind(all, args); err != nil {
		return nil, err
	}
	last := &rows{}
	for len(all) > 0 {
		err := drain(last)
		if err != nil {
			return nil, err
		}
		n := 1
		switch s := &all[0]; s.kind() {
		case read:
			last, err = c.query(ctx, s)
		case control:
			last, err = &rows{}, c.control(ctx, s)
		case setting:
			last = c.set(s)
		case vacuum:
			last = &rows{}
			if c.tx != nil {
				err = refuse("cannot VACUUM from within a transaction")
			}
		case write:
			n = batchLen(all)
			last, err = c.exec(ctx, all[:n])
		}
		if err != nil {
			return nil, err
		}
		all = all[n:]
	}
	return last, nil
}

// drain closes r, and returns the error of any of its rows.
func drain(r *rows) error {
	defer r.Close() //nolint:errcheck // it never fails
	for {
		if _, err := r.next(); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// batchLen returns how many of the first statements are writes that fit into one request.
func batchLen(all []statement) (n int) {
	bytes := 0
	for ; n < min(len(all), maxBatch) && bytes < maxBatchBytes && all[n].kind() == write; n++ {
		bytes += len(all[n].SQL)
	}
	return n
}

func (c *conn) query(ctx context.Context, s *statement) (*rows, error) {
	c.carryRowID(s)
	s.replaceCalls("changes", "CAST("+strconv.FormatInt(c.changes, 10)+" AS INTEGER)")
	cursor, err := c.runner().QueryCursor(ctx, s.SQL, s.params...)
	if err != nil {
		return nil, err
	}
	r := newRows(cursor.Columns, cursor.Types)
	r.cursor = cursor
	return r, nil
}

// exec runs statements that write. If one fails, none takes effect.
func (c *conn) exec(ctx context.Context, batch []statement) (*rows, error) {
	keys := c.keys
	keys.off = keys.off || len(batch) == 1 && batch[0].dropsTable()
	request, err := c.sendKeySettings(ctx, keys)
	if err != nil {
		return nil, err
	}
	at := make([]int, len(batch)) // the index of each in request
	for i := range batch {
		s := &batch[i]
		c.carryRowID(s)
		guard := !keys.off && s.dropsTable()
		if guard {
			request = append(request, keysOff)
		}
		at[i], request = len(request), append(request, client.Statement{SQL: s.SQL, Params: s.params})
		if guard {
			request = append(request, keysOn)
		}
	}
	results, err := c.runner().ExecAll(ctx, request...)
	if err != nil {
		return nil, err
	}
	if len(results) != len(request) {
		return nil, fmt.Errorf("kissvdb: %d statements have %d results", len(request), len(results))
	}
	var last *client.Result
	for i := range batch {
		last = &results[at[i]]
		c.count(&batch[i], last)
	}
	r := newRows(last.Columns, last.Types)
	r.arrays = last.Rows.Rows
	return r, nil
}

// dropsTable reports whether s must run with foreign keys off. Programs rebuild tables without
// turning them off, because that is SQLite's default, and DROP TABLE would delete the rows
// that refer to the table.
func (s *statement) dropsTable() bool { return s.Word(0) == "DROP" && s.Word(1) == "TABLE" }

// sendKeySettings sends the settings to the open transaction. Without one, it returns them
// as the first statements of the request.
func (c *conn) sendKeySettings(ctx context.Context, keys keySettings) ([]client.Statement, error) {
	if c.tx == nil {
		c.keys.deferred = false // it lasts until a commit
		return keys.since(keySettings{}), nil
	}
	// They get their own request, because a refused one that has changed them ends the transaction.
	if pragmas := keys.since(c.tx.keys); pragmas != nil {
		if _, err := c.tx.ExecAll(ctx, pragmas...); err != nil {
			return nil, err
		}
		c.tx.keys = keys
	}
	return nil, nil
}

// count updates the values of last_insert_rowid() and changes().
func (c *conn) count(s *statement, r *client.Result) {
	switch s.verb() {
	case "INSERT", "REPLACE", "UPDATE", "DELETE":
		c.lastInsertID, c.changes = cmp.Or(r.LastInsertID, c.lastInsertID), r.RowsAffected
	}
}

// carryRowID makes last_insert_rowid() outlast a commit, at which the nodes reset it to 0.
func (c *conn) carryRowID(s *statement) {
	if verb := s.Word(0); c.lastInsertID != 0 && verb != "CREATE" && verb != "ALTER" { // their text is stored
		id := strconv.FormatInt(c.lastInsertID, 10)
		s.replaceCalls("last_insert_rowid", "coalesce(nullif(last_insert_rowid(), 0), "+id+")")
	}
}

// Prepare implements driver.Conn. It sends no request: the nodes cache compiled statements.
func (c *conn) Prepare(text string) (driver.Stmt, error) { return &prepared{c, text}, nil }

// prepared implements driver.Stmt.
type prepared struct {
	c    *conn
	text string
}

// Close implements driver.Stmt.
func (*prepared) Close() error { return nil }

// NumInput implements driver.Stmt. The arguments are checked by bind.
func (*prepared) NumInput() int { return -1 }

// ExecContext implements driver.StmtExecContext.
func (p *prepared) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return p.c.ExecContext(ctx, p.text, args)
}

// QueryContext implements driver.StmtQueryContext.
func (p *prepared) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return p.c.QueryContext(ctx, p.text, args)
}

// Exec implements driver.Stmt.
func (p *prepared) Exec(args []driver.Value) (driver.Result, error) {
	return p.ExecContext(context.Background(), positional(args))
}

// Query implements driver.Stmt.
func (p *prepared) Query(args []driver.Value) (driver.Rows, error) {
	return p.QueryContext(context.Background(), positional(args))
}

func positional(values []driver.Value) []driver.NamedValue {
	args := make([]driver.NamedValue, len(values))
	for i, value := range values {
		args[i] = driver.NamedValue{Ordinal: i + 1, Value: value}
	}
	return args
}
