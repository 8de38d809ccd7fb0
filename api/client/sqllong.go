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
	// transactionLifetime is how long a transaction may last, unless its begin has a statement timeout.
	transactionLifetime = 5 * time.Minute
	// timeoutsPerCall is how many statement timeouts a node may need: one for the write lock, one for the
	// statement, and two for slower members.
	timeoutsPerCall = 4
	// longAttempt is the duration after which an attempt is taken to have waited for its statement.
	longAttempt = time.Second
)

// WithStatementTimeout returns a client whose SQL requests may each run for so long. That replaces the nodes'
// limits on steps, growth and time; with a token, it can only shorten them. When it passes, the error is
// [ErrSQLite] with the SQLiteCode SQLITE_INTERRUPT, and the request has no effect. Zero means the usual limits,
// and more than [MaxStatementTimeout] means that maximum. It does not affect [Tx.Exec].
//
// Config.RetryFor starts again when a node is lost during the statement. A timeout above five minutes also
// becomes the lifetime of the client's SQL transactions.
func (c *Client) WithStatementTimeout(timeout time.Duration) *Client {
	s := *c
	s.statementTimeout = min(max(timeout, 0), MaxStatementTimeout)
	return &s
}

// AbortSQL ends the statement or the transaction that holds the SQL write lock, without an effect. It reports
// whether there was one, and needs the API key or a token that may write "*".
//
// It is not repeated after a lost response, because it could then
// end the next statement.
func (c *Client) AbortSQL(ctx context.Context) (aborted bool, err error) {
	var out struct{ Aborted bool }
	err = c.manage(ctx, http.MethodPost, "/v1/sql/abort", nil, &out)
	return out.Aborted, err
}

// wasRunning reports whether an attempt that was sent at some time, and has now failed with err, may have been
// waiting for a long statement. The time for retries then starts again. Attempts that find the cluster unavailable
// do not count, so an outage ends the call as usual.
func (s *sqlCall) wasRunning(attempt int, sent time.Time, err error) bool {
	if s == nil || s.timeout == 0 || time.Since(sent) < longAttempt || time.Since(s.began) > timeoutsPerCall*s.timeout {
		return false
	}
	return attempt == 1 || dialError(err) == nil && !errors.Is(err, ErrNoLeader) && !errors.Is(err, ErrStaleRead)
}
