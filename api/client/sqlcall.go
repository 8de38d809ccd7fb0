package client

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"
)

// sqliteBusy is the SQLiteCode of a wait for the write lock that has ended.
const sqliteBusy = "SQLITE_BUSY"

// draftsMark precedes the id of a transaction whose node has accepted the announcement of drafts. A commit by
// such an id needs a position.
const draftsMark = "0"

// WithBusyTimeout returns a client whose SQL waits at most so long for the write lock. After that, the error
// is [ErrOverloaded] with the SQLiteCode SQLITE_BUSY. Config.RetryFor limits the wait too, unless
// there is a statement timeout.
func (c *Client) WithBusyTimeout(timeout time.Duration) *Client {
	s := *c
	s.busyTimeout = new(max(timeout, 0))
	return &s
}

// An sqlCall is what the attempts of an SQL request differ in. A nil one has no effect.
type sqlCall struct {
	busyTimeout *time.Duration // nil = none
	timeout     time.Duration  // how long the statement may run; 0 = none
	began       time.Time

	announcesDrafts bool // is for a begin

	after    string // the position that the request follows in its transaction; empty = none
	mayDraft bool
	redo     func(context.Context) error // sends the drafts of the transaction again
	answer   http.Header                 // of the last response
}

func (c *Client) newSQLCall() *sqlCall {
	return &sqlCall{busyTimeout: c.busyTimeout, timeout: c.statementTimeout, began: time.Now()}
}

// addHeaders adds the headers of an attempt. Only the first may be a draft: the log must decide between
// it and a later one.
func (s *sqlCall) addHeaders(header http.Header, attempt int) {
	if s == nil {
		return
	}
	if s.busyTimeout != nil {
		header["Kiss-Busy-Timeout"] = []string{strconv.FormatInt(s.busyLeft().Milliseconds(), 10)}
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

func (s *sqlCall) busyLeft() time.Duration { return max(*s.busyTimeout-time.Since(s.began), 0) }

// waitedEnough reports whether a refusal ends the busy timeout. The store's clock may run a little fast.
func (s *sqlCall) waitedEnough(refused *Error) bool {
	return s != nil && s.busyTimeout != nil && refused.SQLiteCode == sqliteBusy && s.busyLeft() <= *s.busyTimeout/8
}

// observe notes the header of a response.
func (s *sqlCall) observe(header http.Header) {
	if s != nil {
		s.answer = header
	}
}

// repair does what must be done before an attempt that has failed with err is repeated.
func (s *sqlCall) repair(ctx context.Context, err error) error {
	if s == nil || s.redo == nil || !errors.Is(err, ErrDraftsMissing) {
		return nil
	}
	return s.redo(ctx)
}

// A journal has the statements of a transaction that a node has answered before they were in the log. It
// is used by one call at a time.
type journal struct {
	enabled  bool   // Otherwise it keeps no position, and all statements go through the log.
	position string // of the last statement; empty = the nodes name none
	drafts   []draft
}

type draft struct {
	body     []byte
	position string
}

// note updates the journal by the header of the response to a request with this body.
func (j *journal) note(header http.Header, body []byte) {
	position := header.Get("Kiss-Step")
	if !j.enabled || position == "" {
		return
	}
	missing, _ := strconv.ParseUint(header.Get("Kiss-Drafts"), 10, 16) // 0 without the header
	j.position, j.drafts = position, append(j.drafts, draft{body, position})
	j.drafts = j.drafts[max(len(j.drafts)-int(missing), 0):]
}

// redo sends the drafts to the log. If the transaction has ended, the request that has missed them finds
// out how.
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
