package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// defaultSQLTimeout is the default idle timeout of a transaction. It equals the nodes' default.
	defaultSQLTimeout = 5 * time.Second
	// rollbackTimeout limits the duration of a rollback. If the rollback fails, the cluster ends the
	// transaction at its idle timeout.
	rollbackTimeout = 5 * time.Second
)

// An SQLMode determines when a transaction takes the write lock. All are serializable.
type SQLMode string

// Modes of SQL transactions.
const (
	// An Immediate transaction takes the write lock in Begin, and waits for the lock if necessary.
	Immediate SQLMode = "immediate"
	// A Deferred transaction takes the write lock at its first write. That write fails with
	// SQLITE_BUSY_SNAPSHOT if the database has changed since the transaction's first read.
	Deferred SQLMode = "deferred"
	// A ReadOnly transaction reads from one snapshot, and does not block other transactions.
	ReadOnly SQLMode = "read"
)

// SQLTxOptions holds the settings of an SQL transaction. All are optional.
type SQLTxOptions struct {
	// Mode determines when the write lock is taken. The default is Immediate.
	Mode SQLMode

	// Timeout is the idle timeout: the cluster rolls the transaction back if it gets no statement for this
	// long. The maximum is one minute. Zero means five seconds.
	Timeout time.Duration

	// KeepAlive makes the client ping the transaction in the background until Commit or Rollback. The idle
	// timeout then expires only if the program has died or cannot reach the cluster. A transaction still ends
	// after five minutes, unless [Client.WithStatementTimeout] extends that limit.
	KeepAlive bool
}

// An SQLTx is an open SQL transaction. It continues on another node if a node fails, and each statement and
// the commit take effect once. Its SQL methods work like the methods of [Client]; Exec also accepts
// SAVEPOINT, RELEASE and ROLLBACK TO.
//
// A refused statement leaves the transaction open, as in SQLite. If the outcome of a statement is unknown,
// for example because its context ended, the transaction is rolled back. Once the transaction has ended,
// calls fail with [ErrTransactionEnded]. Concurrent calls run one after another.
type SQLTx struct {
	c         *Client
	id        string
	mode      SQLMode
	commitKey string
	// commitInDoubt is set if the last Commit has had an unknown outcome.
	commitInDoubt bool
	// ended is set once this client has committed the transaction or begun to roll it back.
	ended atomic.Bool

	// turn is a semaphore that serializes calls and guards journal.
	turn    chan struct{}
	journal journal

	stopKeepAlive context.CancelFunc
	keepingAlive  sync.WaitGroup
}

// Transact calls do in an SQL transaction. It commits if do returns nil, and rolls back
// if do returns an error or panics:
//
//	err := c.Transact(ctx, client.SQLTxOptions{}, func(tx *client.SQLTx) error {
//		rows, err := tx.Query(ctx, "SELECT balance FROM accounts WHERE id = ?", id)
//		...
//		_, err = tx.Exec(ctx, "UPDATE accounts SET balance = ? WHERE id = ?", balance, id)
//		return err
//	})
func (c *Client) Transact(ctx context.Context, options SQLTxOptions, do func(*SQLTx) error) error {
	tx, err := c.Begin(ctx, options)
	if err != nil {
		return err
	}
	defer tx.abandon(ctx)
	if err := do(tx); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

// startKeepAlive pings the transaction at each interval, until it ends.
func (tx *SQLTx) startKeepAlive(ctx context.Context, interval time.Duration) {
	ctx, tx.stopKeepAlive = context.WithCancel(context.WithoutCancel(ctx))
	tx.keepingAlive.Go(func() {
		for sleep(ctx, interval) {
			if errors.Is(tx.Ping(ctx), ErrTransactionEnded) {
				return
			}
		}
	})
}

// Ping restarts the idle timeout of the transaction. It returns [ErrTransactionEnded] if the transaction is
// no longer open.
func (tx *SQLTx) Ping(ctx context.Context) error {
	k, sql := read, "SELECT 1"
	// A ping must not read in a deferred transaction, because the first read determines which snapshot the
	// transaction sees. Release a savepoint that does not exist instead. That statement fails without changing
	// any data, but still restarts the idle timeout.
	if tx.mode == Deferred {
		k, sql = write, `RELEASE "keep alive"`
	}
	r, err := tx.c.sqlRequest(k, statementBody(sql, nil))
	if err != nil {
		return err
	}
	// Send the ping without a statement timeout. Otherwise the ping could time out while it waits for a long
	// statement to finish. A statement timeout could also extend the transaction's lifetime.
	r.sql.timeout = 0
	if err := tx.c.do(ctx, r, nil); !errors.Is(err, ErrSQLite) {
		return err
	}
	return nil
}

// Query is [Client.Query] within the transaction.
func (tx *SQLTx) Query(ctx context.Context, sql string, params ...any) (*Rows, error) {
	return tx.c.Query(ctx, sql, params...)
}

// QueryRows is [Client.QueryRows] within the transaction. The result is limited to 64 MiB.
func (tx *SQLTx) QueryRows(ctx context.Context, sql string, params ...any) iter.Seq2[Row, error] {
	return tx.c.QueryRows(ctx, sql, params...)
}

// QueryCursor is [Client.QueryCursor] within the transaction. The result is limited to 64 MiB.
func (tx *SQLTx) QueryCursor(ctx context.Context, sql string, params ...any) (*Cursor, error) {
	return tx.c.QueryCursor(ctx, sql, params...)
}

// Exec is [Client.Exec] within the transaction.
func (tx *SQLTx) Exec(ctx context.Context, sql string, params ...any) (*Result, error) {
	return tx.c.Exec(ctx, sql, params...)
}

// ExecAll is [Client.ExecAll] within the transaction.
func (tx *SQLTx) ExecAll(ctx context.Context, statements ...Statement) ([]Result, error) {
	return tx.c.ExecAll(ctx, statements...)
}

// Script is [Client.Script] within the transaction.
func (tx *SQLTx) Script(ctx context.Context, text string, params Named) (*ScriptResult, error) {
	return tx.c.Script(ctx, text, params)
}

// check returns an error if this client has ended the transaction.
func (tx *SQLTx) check() error {
	if tx.ended.Load() {
		return newError(ErrTransactionEnded, "the transaction is committed or rolled back")
	}
	return nil
}

// inTurn waits until the transaction's earlier calls have ended, and then runs the callback, which must
// send r. It records the response in tx.journal. If tx is nil, it only runs the callback.
func (tx *SQLTx) inTurn(ctx context.Context, r *request, send func() error) error {
	if tx == nil {
		return send()
	}
	if err := tx.awaitTurn(ctx); err != nil {
		return err
	}
	defer func() { <-tx.turn }()
	r.sql.after = tx.journal.position
	r.sql.redo = func(ctx context.Context) error { return tx.journal.redo(ctx, tx.c) }
	err := send()
	tx.journal.note(r.sql.answer, r.body)
	return err
}

// awaitTurn acquires tx.turn. It fails only if ctx ends while another call is running.
func (tx *SQLTx) awaitTurn(ctx context.Context) error {
	select {
	case tx.turn <- struct{}{}:
		return nil
	default:
	}
	select {
	case tx.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// write sends statements that modify the database. If their outcome is unknown, it rolls the transaction
// back, because the caller could not know what a commit would write.
//
// It sets the idempotency key explicitly, because the client would replace a generated key after
// ErrIdempotencyExpired and retry. In a transaction, that error can mean that the statements have run and
// only their result is lost, so such a retry could run them twice.
func (tx *SQLTx) write(ctx context.Context, r *request, into any) error {
	r.sql.mayDraft = true
	return tx.inTurn(ctx, r, func() error {
		err := tx.c.WithKey(tx.c.core.newKey()).do(ctx, r, into)
		if errors.Is(err, ErrUnknownOutcome) || errors.Is(err, ErrIdempotencyExpired) {
			tx.abandon(ctx)
			return fmt.Errorf("%w: %w", ErrTransactionEnded, err)
		}
		return err
	})
}

// Commit makes the changes visible. If it is refused, for example by a deferred foreign
// key, the transaction is rolled back. After [ErrUnknownOutcome], call Commit again to
// learn the outcome.
func (tx *SQLTx) Commit(ctx context.Context) error {
	if err := tx.check(); err != nil {
		return err
	}
	if tx.commitKey == "" {
		tx.commitKey = tx.c.core.newKey()
	}
	r := tx.end("/v1/sql/commit")
	r.sql.timeout, r.sql.began = tx.c.statementTimeout, time.Now()
	err := tx.inTurn(ctx, r, func() error {
		r.inDoubt = tx.commitInDoubt
		err := tx.c.WithKey(tx.commitKey).do(ctx, r, nil)
		tx.commitInDoubt = errors.Is(err, ErrUnknownOutcome)
		return err
	})
	if err == nil {
		tx.ended.Store(true)
	}
	return err
}

// Rollback discards the changes. It does nothing if the transaction has ended, and works
// even if ctx is done, so it can be deferred. After an error, the cluster rolls the
// transaction back at its timeout.
func (tx *SQLTx) Rollback(ctx context.Context) error {
	if tx.ended.Swap(true) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	if err := tx.c.do(ctx, tx.end("/v1/sql/rollback"), nil); !errors.Is(err, ErrTransactionEnded) {
		return err
	}
	return nil
}

// abandon rolls back and ignores the error. It is for callers that have another error to report.
func (tx *SQLTx) abandon(ctx context.Context) { _ = tx.Rollback(ctx) }

// end stops the pings, and returns the request that ends the transaction.
func (tx *SQLTx) end(path string) *request {
	tx.stopKeepAlive()
	tx.keepingAlive.Wait()
	// If the id has the prefix draftsMark, a node refuses a commit without a Kiss-Step header, which identifies
	// the transaction's last statement. A transaction that has written nothing may have no value for that
	// header, so remove the prefix.
	body, _ := marshal(sqlBody{Transaction: strings.TrimPrefix(tx.id, draftsMark)}) // Encoding a string cannot fail.
	return &request{kind: write, method: http.MethodPost, path: path, body: body, sql: &sqlCall{}}
}
