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
	// longAttempt is the minimum duration of a failed attempt for the client to assume that the statement
	// was running, rather than that the cluster was unavailable. See wasRunning.
	longAttempt = time.Second
)

// WithStatementTimeout returns a client whose SQL requests may each run for at most timeout. The timeout
// replaces the nodes' limits on execution steps, database growth and time; with a token, it can only
// tighten them. When it elapses, the error is [ErrSQLite] with the SQLiteCode SQLITE_INTERRUPT, and the
// request has no effect. Zero means the usual limits, and the timeout is capped at [MaxStatementTimeout].
// It does not affect [Tx.Exec].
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

// wasRunning reports whether an attempt, sent at the given time, may have failed with err while its long
// statement was still running. If so, the caller restarts the retry period (Config.RetryFor), which the
// statement alone could use up. The result is false for retries that find the cluster unavailable, so an
// outage ends the call as usual.
func (s *sqlCall) wasRunning(attempt int, sent time.Time, err error) bool {
	if s == nil || s.timeout == 0 || time.Since(sent) < longAttempt || time.Since(s.began) > timeoutsPerCall*s.timeout {
		return false
	}
	return attempt == 1 || dialError(err) == nil && !errors.Is(err, ErrNoLeader) && !errors.Is(err, ErrStaleRead)
}
