package sqldriver

import (
	"context"
	"database/sql/driver"
	"errors"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// trustOpen is how long after a successful call the driver assumes, without a ping, that a transaction is
// still open.
const trustOpen = time.Second

// A transaction is the open transaction of a connection. If the cluster ends it, for example after a
// timeout, the connection still uses it until COMMIT or ROLLBACK. The remaining statements of a sql.Tx or
// sql.Conn then fail, instead of being committed one by one in autocommit mode.
type transaction struct {
	*client.SQLTx
	keys      keySettings // the foreign key settings already sent in this transaction
	confirmed time.Time   // when the last call succeeded, or zero if it failed

	savepoints sqltext.Savepoints
	// implicit is set if SAVEPOINT began the transaction. Releasing that savepoint commits the transaction.
	implicit bool
}

// ResetSession implements driver.SessionResetter. A program that runs BEGIN as a plain statement can return
// a connection to the pool with its transaction open. If the cluster has since ended that transaction,
// ResetSession makes the pool discard the connection.
func (c *conn) ResetSession(ctx context.Context) error {
	if c.tx == nil || time.Since(c.tx.confirmed) < trustOpen {
		return nil
	}
	if errors.Is(c.tx.Ping(ctx), client.ErrTransactionEnded) {
		return driver.ErrBadConn
	}
	return nil
}

// Begin implements driver.Conn.
func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

// BeginTx implements driver.ConnBeginTx. Every isolation level gets a serializable transaction.
func (c *conn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	c.caller = c.client.KeepUser()
	mode := c.txMode
	if options.ReadOnly {
		mode = client.ReadOnly
	}
	if err := c.begin(ctx, mode); err != nil {
		return nil, convertError(err)
	}
	return tx{c}, nil
}

// tx implements driver.Tx.
type tx struct{ c *conn }

// Commit implements driver.Tx.
func (t tx) Commit() error { return convertError(t.c.commit(context.Background())) }

// Rollback implements driver.Tx.
func (t tx) Rollback() error { return t.c.rollback(context.Background()) }

func (c *conn) begin(ctx context.Context, mode client.SQLMode) error {
	if c.tx != nil {
		return refuse("cannot start a transaction within a transaction")
	}
	begun, err := c.caller.Begin(ctx, client.SQLTxOptions{Mode: mode, KeepAlive: true})
	if err == nil {
		c.tx = &transaction{SQLTx: begun}
	}
	return err
}

func (c *conn) commit(ctx context.Context) error {
	if c.tx == nil {
		return refuse("cannot commit - no transaction is active")
	}
	err := c.tx.Commit(ctx)
	_ = c.rollback(ctx) // Release the write lock in case the commit never reached the cluster.
	return err
}

func (c *conn) rollback(ctx context.Context) error {
	if c.tx == nil {
		return refuse("cannot rollback - no transaction is active")
	}
	open := c.tx
	c.tx, c.keys.deferred = nil, false
	return open.Rollback(ctx)
}

// control runs a statement that begins or ends a transaction or a savepoint.
func (c *conn) control(ctx context.Context, s *statement) error {
	cmd, err := s.command()
	if err != nil {
		return err
	}
	switch cmd.action {
	case actBegin:
		return c.begin(ctx, cmd.mode)
	case actCommit:
		return c.commit(ctx)
	case actRollback:
		return c.rollback(ctx)
	default:
		return c.savepoint(ctx, s, cmd)
	}
}

// savepoint runs SAVEPOINT, RELEASE or ROLLBACK TO.
func (c *conn) savepoint(ctx context.Context, s *statement, cmd command) error {
	if c.tx == nil {
		if cmd.action != actSavepoint {
			return refuse("no such savepoint: " + s.Tokens[len(s.Tokens)-1].Text)
		}
		if err := c.begin(ctx, client.Deferred); err != nil {
			return err
		}
		c.tx.implicit = true
	}
	t := c.tx
	_, err := t.Exec(ctx, s.SQL)
	if err == nil {
		t.track(cmd)
	}
	switch {
	case !t.implicit || len(t.savepoints) > 0:
		return err
	case err != nil:
		_ = c.rollback(ctx) // The caller gets the original error.
		return err
	}
	return c.commit(ctx)
}

// track updates the stack of savepoints after a statement that has succeeded.
func (t *transaction) track(cmd command) {
	switch cmd.action {
	case actSavepoint:
		t.savepoints = t.savepoints.Add(cmd.name)
	case actRollbackTo:
		t.savepoints = t.savepoints.RollbackTo(cmd.name)
	default:
		t.savepoints = t.savepoints.Release(cmd.name)
	}
}
