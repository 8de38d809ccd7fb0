package client

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// MaxStatementTimeout is the longest timeout that the nodes accept for a statement.
const MaxStatementTimeout = 7 * 24 * time.Hour

const (
	// transactionLifetime is how long the nodes let a transaction last, unless it was begun with a
	// statement timeout.
	transactionLifetime = 5 * time.Minute
	// timeoutsPerCall is how long a call may take, as a multiple of its statement timeout: one timeout to
	// wait for the write lock, one to run the statement, and two to wait for slower nodes.
	timeoutsPerCall = 4
	// If an attempt fails in less than longAttempt, the client assumes that the cluster was unavailable. If it
	// fails later, the statement may have been running. See wasRunning.
	longAttempt = time.Second
)

// WithStatementTimeout returns a client whose SQL requests may each run no longer than the given timeout. A
// request that times out has no effect, and fails with [ErrSQLite] and the SQLiteCode SQLITE_INTERRUPT. The
// timeout is capped at [MaxStatementTimeout], and does not affect [Tx.Exec].
//
// The timeout replaces the nodes' usual limits on execution steps, database growth and time. If the client
// authenticates with a token, however, the timeout can only tighten these limits. A zero timeout selects the
// usual limits.
//
// The retry period, Config.RetryFor, starts again when a node fails during the statement. A timeout above
// five minutes also becomes the lifetime of the client's SQL transactions.
func (c *Client) WithStatementTimeout(timeout time.Duration) *Client {
	s := *c
	s.statementTimeout = min(max(timeout, 0), MaxStatementTimeout)
	return &s
}

// AbortSQL rolls back the statement or transaction that holds the SQL write lock, and reports whether the
// lock was held. It needs the API key or a token that may write "*".
//
// It is not retried after a lost response, because the retry could abort the next statement.
func (c *Client) AbortSQL(ctx context.Context) (aborted bool, err error) {
	var out struct{ Aborted bool }
	err = c.manage(ctx, http.MethodPost, "/v1/sql/abort", nil, &out)
	return out.Aborted, err
}

// wasRunning reports whether a failed attempt may have been interrupted in the middle of a long statement. The
// arguments are the attempt's number, its start time and its error.
//
// A long statement can use up the whole retry period (Config.RetryFor), so the caller restarts that period if
// the result is true. The result is false for a retry that finds the cluster unavailable, so that the call
// still gives up during an outage.
func (s *sqlCall) wasRunning(attempt int, sent time.Time, err error) bool {
	if s == nil || s.timeout == 0 || time.Since(sent) < longAttempt || time.Since(s.began) > timeoutsPerCall*s.timeout {
		return false
	}
	return attempt == 1 || dialError(err) == nil && !errors.Is(err, ErrNoLeader) && !errors.Is(err, ErrStaleRead)
}
