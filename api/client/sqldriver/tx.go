package sqldriver

import (
	"context"
	"database/sql/driver"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
)

// A transaction is the open transaction of a connection. If the cluster ends it, the
// connection keeps it until COMMIT or ROLLBACK, so that the statements between fail instead
// of committing one by one.
type transaction struct {
	*client.SQLTx
	keys keySettings // those that were sent

	savepoints []string
	implicit   bool // its first savepoint began it, and releasing that commits it
}

// Begin implements driver.Conn.
func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

// BeginTx implements driver.ConnBeginTx. Every isolation level gets a serializable transaction.
func (c *conn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	mode := c.txMode
	if options.ReadOnly {
		mode = client.ReadOnly
	}
	if err := c.begin(ctx, mode); err != nil {
		return nil, err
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
	begun, err := c.client.Begin(ctx, client.SQLTxOptions{Mode: mode, KeepAlive: true})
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
	_ = c.rollback(ctx) // frees the lock if the commit has not arrived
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
	verb, mode, next := s.word(0), client.Deferred, 1
	if verb == "BEGIN" && slices.Contains([]string{"DEFERRED", "IMMEDIATE", "EXCLUSIVE"}, s.word(next)) {
		if next++; s.word(1) != "DEFERRED" {
			mode = client.Immediate
		}
	}
	if s.word(next) == "TRANSACTION" {
		next++
	}
	switch {
	case verb == "SAVEPOINT", verb == "RELEASE", verb == "ROLLBACK" && s.word(next) == "TO":
		return c.savepoint(ctx, s)
	case next < len(s.tokens):
		return refuse(`near "` + s.tokens[next].text + `": syntax error`)
	case verb == "BEGIN":
		return c.begin(ctx, mode)
	case verb == "ROLLBACK":
		return c.rollback(ctx)
	}
	return c.commit(ctx)
}

// savepoint runs SAVEPOINT, RELEASE or ROLLBACK TO.
func (c *conn) savepoint(ctx context.Context, s *statement) error {
	verb, name := s.word(0), s.name(len(s.tokens)-1)
	if c.tx == nil {
		if verb != "SAVEPOINT" {
			return refuse("no such savepoint: " + s.tokens[len(s.tokens)-1].text)
		}
		if err := c.begin(ctx, client.Deferred); err != nil {
			return err
		}
		c.tx.implicit = true
	}
	t := c.tx
	_, err := t.Exec(ctx, s.sql)
	if err == nil {
		t.track(verb, name)
	}
	switch {
	case !t.implicit || len(t.savepoints) > 0:
		return err
	case err != nil:
		_ = c.rollback(ctx) // err is the cause
		return err
	}
	return c.commit(ctx)
}

// track updates the stack of savepoints after a statement that has succeeded.
func (t *transaction) track(verb, name string) {
	if verb == "SAVEPOINT" {
		t.savepoints = append(t.savepoints, name)
		return
	}
	for i, have := range slices.Backward(t.savepoints) {
		if have == name {
			if t.savepoints = t.savepoints[:i+1]; verb == "RELEASE" {
				t.savepoints = t.savepoints[:i]
			}
			return
		}
	}
}
