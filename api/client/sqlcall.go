package client

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"
)

// sqliteBusy is the SQLiteCode that reports a timeout while waiting for the write lock.
const sqliteBusy = "SQLITE_BUSY"

// draftsMark is the prefix that a node adds to a transaction id if it agrees to answer statements before
// they are replicated (see journal). A commit that uses the prefixed id must identify the last statement in
// the Kiss-Step header, so that the node can detect missing statements.
const draftsMark = "0"

// WithBusyTimeout returns a client whose SQL requests wait for the write lock no longer than the given timeout.
// A request that times out fails with [ErrOverloaded] and the SQLiteCode SQLITE_BUSY. Config.RetryFor limits
// the wait too, unless [Client.WithStatementTimeout] is used.
func (c *Client) WithBusyTimeout(timeout time.Duration) *Client {
	s := *c
	s.busyTimeout = new(max(timeout, 0))
	return &s
}

// An sqlCall holds the SQL-specific state that a request keeps across its attempts. It is nil for other
// requests.
type sqlCall struct {
	// busyTimeout, if not nil, limits the wait for the write lock.
	busyTimeout *time.Duration
	// timeout is how long the statement may run. Zero means the nodes' usual limits.
	timeout time.Duration
	began   time.Time

	// announcesDrafts adds "Kiss-Drafts: allow" to the request that begins a transaction. The header allows the
	// node to answer statements before they are replicated. If the node then fails, the client resends those
	// statements (see journal).
	announcesDrafts bool
	// caller is the context of the caller of Begin, whose request can outlive it. Once it is done, the request is
	// retried only if an attempt may have taken the write lock.
	caller context.Context

	// The field "after" identifies the transaction's previous statement, in the format of the Kiss-Step
	// header. It is empty if there is no such statement.
	after    string
	mayDraft bool
	// redo resends the transaction's unreplicated statements.
	redo func(context.Context) error
	// answer holds the headers of the last response.
	answer http.Header
}

func (c *Client) newSQLCall() *sqlCall {
	return &sqlCall{busyTimeout: c.busyTimeout, timeout: c.statementTimeout, began: time.Now()}
}

// addHeaders adds the SQL headers for the given attempt. Only the first attempt allows the node to respond
// before the statement is replicated. A retry must go through the Raft log, because an earlier attempt may
// have run too, and the log determines which of them takes effect.
func (s *sqlCall) addHeaders(header http.Header, attempt int) {
	if s == nil {
		return
	}
	if wait, limited := s.lockWait(); limited {
		header["Kiss-Busy-Timeout"] = []string{strconv.FormatInt(wait.Milliseconds(), 10)}
	}
	if s.timeout > 0 {
		header["Kiss-Statement-Timeout"] = []string{strconv.FormatInt(max(s.timeout.Milliseconds(), 1), 10)}
	}
	if s.after != "" {
		header["Kiss-Step"] = []string{s.after}
	}
	if s.announcesDrafts || s.after != "" && s.mayDraft && attempt == 1 {
		header["Kiss-Drafts"] = []string{"allow"}
	}
}

// lockWait returns how long the next attempt may wait for the write lock. The request of Begin is not canceled when
// its caller leaves, so it tells the node the caller's deadline. An overloaded node would otherwise give the lock
// only to callers that have left.
func (s *sqlCall) lockWait() (wait time.Duration, limited bool) {
	if limited = s.busyTimeout != nil; limited {
		wait = s.busyLeft()
	}
	if s.caller == nil {
		return wait, limited
	}
	if deadline, ok := s.caller.Deadline(); ok && (!limited || time.Until(deadline) < wait) {
		return max(time.Until(deadline), 0), true
	}
	return wait, limited
}

func (s *sqlCall) busyLeft() time.Duration { return max(*s.busyTimeout-time.Since(s.began), 0) }

// waitedEnough reports whether the given error means that the request has waited its whole busy timeout for
// the write lock. Up to an eighth of the timeout may remain by the local clock, because the store's clock
// may run a little fast.
func (s *sqlCall) waitedEnough(refused *Error) bool {
	return s != nil && s.busyTimeout != nil && refused.SQLiteCode == sqliteBusy && s.busyLeft() <= *s.busyTimeout/8
}

// observe saves the headers of a response in s.answer. It does nothing if s is nil.
func (s *sqlCall) observe(header http.Header) {
	if s != nil {
		s.answer = header
	}
}

// repair prepares a retry by resending the transaction's unreplicated statements, if err says that the
// cluster lacks them.
func (s *sqlCall) repair(ctx context.Context, err error) error {
	if s == nil || s.redo == nil || !errors.Is(err, ErrDraftsMissing) {
		return nil
	}
	return s.redo(ctx)
}

// A journal keeps the drafts of a transaction, so that they can be resent if their node fails. A draft is a
// statement that one node has run and answered but that is not yet in the Raft log. Only one call uses a
// journal at a time.
type journal struct {
	// enabled is set if the node has agreed to answer statements before they are replicated. Otherwise no
	// statement ever has to be resent, and the journal stays empty.
	enabled bool
	// position identifies the last answered statement, as reported in the Kiss-Step header. It is empty if
	// no node has reported a position.
	position string
	drafts   []draft
}

type draft struct {
	body     []byte
	position string
}

// note adds an answered statement to the journal, given its response header and request body. It drops the
// statements that have since reached the Raft log, which never have to be resent.
func (j *journal) note(header http.Header, body []byte) {
	position := header.Get("Kiss-Step")
	if !j.enabled || position == "" {
		return
	}
	// The header counts the statements that are not yet in the Raft log. If it is absent, the count is
	// zero.
	missing, _ := strconv.ParseUint(header.Get("Kiss-Drafts"), 10, 16)
	j.position, j.drafts = position, append(j.drafts, draft{body, position})
	j.drafts = j.drafts[max(len(j.drafts)-int(missing), 0):]
}

// redo resends the statements that may not be replicated yet, so that they are written to the Raft log. It is
// called before the retry of a request that failed because these statements were missing. redo also returns nil
// if the transaction has already ended, because the response to that retry will tell how it ended.
func (j *journal) redo(ctx context.Context, c *Client) error {
	if len(j.drafts) == 0 {
		return newError(ErrTransactionEnded, "the cluster has lost statements of the transaction")
	}
	for _, d := range j.drafts {
		r := &request{
			kind: write, method: http.MethodPost, path: "/v1/sql/redo", body: d.body,
			sql: &sqlCall{after: d.position, timeout: c.statementTimeout, began: time.Now()},
		}
		if err := c.do(ctx, r, nil); errors.Is(err, ErrTransactionEnded) {
			return nil
		} else if err != nil {
			return err
		}
	}
	j.drafts = nil
	return nil
}
