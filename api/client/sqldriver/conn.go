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
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// These constants limit the number and the total size of the statements in one request.
const (
	// maxBatch is the maximum number of statements per request. It is well below a node's limit of 1,024,
	// to leave room for the pragmas that the driver adds.
	maxBatch      = 256
	maxBatchBytes = 1 << 20
)

// A kind determines how a statement is run.
type kind int

const (
	write   kind = iota
	read         // A read is sent as a query.
	control      // A control statement begins or ends a transaction or a savepoint.
	setting      // A setting is a pragma that the connection handles locally.
	vacuum       // VACUUM is skipped, because each node maintains its own file.
)

func (s *statement) kind() kind {
	switch s.verb() {
	case "SELECT", "VALUES", "EXPLAIN":
		return read
	case "PRAGMA":
		return s.pragmaKind()
	case "VACUUM":
		if len(s.Tokens) <= 2 { // The statement has no INTO clause.
			return vacuum
		}
	}
	if actions[s.Word(0)] != "" {
		return control
	}
	return write
}

// A conn emulates the state of an SQLite connection. It is not tied to a particular node.
type conn struct {
	*connector
	ownsConnector bool
	client        *client.Client // the connector's client, with busyTimeout applied
	busyTimeout   time.Duration
	// caller is like client, but keeps the user of the current call, which may take several requests.
	caller *client.Client

	tx           *transaction // the open transaction, or nil in autocommit mode
	keys         keySettings
	rebuilds     sqltext.Rebuilds
	lastInsertID int64
	changes      int64
}

// A runner runs SQL statements. It is either a client or an open transaction.
type runner interface {
	QueryCursor(ctx context.Context, sql string, params ...any) (*client.Cursor, error)
	ExecAll(ctx context.Context, statements ...client.Statement) ([]client.Result, error)
}

func (c *conn) runner() runner {
	if c.tx != nil {
		return c.tx
	}
	return c.caller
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

// ExecContext implements driver.ExecerContext. As in SQLite, the result describes the last INSERT, UPDATE
// or DELETE on the connection.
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

// call runs the statements in text for Exec or Query. If the statements begin a transaction and then fail, the
// transaction is rolled back, even if the error occurs later, while the rows are being read. Without the
// rollback, the pool would hand out a connection with an open transaction that no caller knows of.
func (c *conn) call(ctx context.Context, text string, args []driver.NamedValue) (*rows, error) {
	c.caller = c.client.KeepUser()
	before := c.tx
	last, err := c.run(ctx, text, args)
	after := c.tx
	failed := func() {
		if c.tx == nil || c.tx != after {
			return
		}
		c.tx.confirmed = time.Time{}
		if c.tx != before {
			_ = c.rollback(ctx) // The caller gets the original error.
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

// run runs the statements in text, stopping at the first error, and returns the rows of the last statement.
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
		for i := range n {
			c.rebuilds.Note(&all[i].Statement, err, c.keys.off)
		}
		if err != nil {
			return nil, err
		}
		all = all[n:]
	}
	return last, nil
}

// drain reads r to the end, closes it, and returns the first error.
func drain(r *rows) error {
	defer r.Close() //nolint:errcheck // it never fails
	ignored := make([]driver.Value, len(r.columns))
	for {
		if err := r.next(ignored); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// batchLen returns the number of consecutive write statements at the start of the slice, up to as many as fit
// into one request.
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
//
// DROP TABLE runs with foreign keys off. Programs rebuild a table by copying and dropping it, and expect SQLite's
// default of foreign keys being off. The drop would otherwise delete the rows that refer to the table.
func (c *conn) exec(ctx context.Context, batch []statement) (*rows, error) {
	keys := c.keys
	keys.off = keys.off || len(batch) == 1 && batch[0].DropsTable()
	request, err := c.sendKeySettings(ctx, keys)
	if err != nil {
		return nil, err
	}
	// at[i] is the index of batch[i] in request.
	at := make([]int, len(batch))
	for i := range batch {
		s := &batch[i]
		c.carryRowID(s)
		guard := !keys.off && s.DropsTable()
		if guard {
			request = append(request, keysOff)
		}
		at[i], request = len(request), append(request, client.Statement{SQL: s.SQL, Params: s.params})
		if guard {
			request = append(request, keysOn)
		}
	}
	results, err := c.send(ctx, batch, request)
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

// send sends request, which consists of batch and its pragmas, under the rules for a table that is being rebuilt.
func (c *conn) send(ctx context.Context, batch []statement, request []client.Statement) ([]client.Result, error) {
	texts := make([]sqltext.Statement, len(batch))
	for i := range batch {
		texts[i] = batch[i].Statement
	}
	if err := c.rebuilds.CheckDrops(texts); err != nil {
		return nil, refuse(err.Error())
	}
	results, err := c.runner().ExecAll(ctx, request...)
	hasRow := func(query string) bool {
		rows, err := c.caller.Query(ctx, query)
		return err == nil && len(rows.Rows) > 0
	}
	if c.tx == nil && c.keys.off && c.rebuilds.Excuses(texts, err, hasRow) {
		request[0] = keysUnchecked // It takes the place of keysOff.
		return c.caller.ExecAll(ctx, request...)
	}
	if refused, ok := errors.AsType[*client.Error](err); ok && sqltext.NeedsRemedy(texts, err) {
		refused.Message += ": " + sqltext.Remedy
	}
	return results, err
}

// sendKeySettings sends the foreign key pragmas to the open transaction. Outside a transaction, it returns
// the pragmas instead, for the caller to put at the start of its request.
func (c *conn) sendKeySettings(ctx context.Context, keys keySettings) ([]client.Statement, error) {
	if c.tx == nil {
		c.keys.deferred = false // defer_foreign_keys lasts only until the next commit.
		return keys.since(keySettings{}), nil
	}
	// Send the pragmas in their own request. If they shared a request with a statement that fails, the node
	// would end the whole transaction.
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

// carryRowID rewrites calls of last_insert_rowid() in s to fall back to the connection's last rowid,
// because the nodes reset the value to 0 at each commit.
func (c *conn) carryRowID(s *statement) {
	// CREATE and ALTER are not rewritten, because their text is stored in the schema.
	if verb := s.Word(0); c.lastInsertID != 0 && verb != "CREATE" && verb != "ALTER" {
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
