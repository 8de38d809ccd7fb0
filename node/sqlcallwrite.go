package node

import (
	"context"
	"errors"

	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// sqlGuard is the first statement of a call's record. Unless the call still has the text ?3, it takes the absolute
// value of the smallest integer, which fails. A retry must encode to the same record on a node of any release, so the
// statement must not change.
const sqlGuard = "SELECT 1 WHERE abs(((" + sqlText + ") IS ?3)-9223372036854775807-1)<0"

// maxCallAttempts limits how often one request proposes a call.
const maxCallAttempts = 4

var errTextChanges = fault.New(fault.Overloaded, "the text of the statement keeps changing: try again")

// ExecCall runs a call that writes, with the text that it has at its place in the log. It returns the last statement of
// that text, and a result that contains only the result of this statement.
func (s *SQL) ExecCall(ctx context.Context, c *SQLCall, w *Write) (record.SQLStatement, record.Result, error) {
	if err := s.CheckEnabled(); err != nil {
		return record.SQLStatement{}, record.Result{}, err
	}
	call := callWrite{s: s, call: c, w: w}
	res, err := call.run(ctx)
	if err != nil {
		return record.SQLStatement{}, record.Result{}, withoutOperation(err)
	}
	last := call.exec.Len() - 1
	res.SQL = res.SQL[last:]
	return call.exec.Statement(last), res, nil
}

// callWrite proposes a call until the guard lets it pass.
//
// A refusal of the guard is stored under the idempotency key, and so spends that key. The call therefore has a sequence
// of keys, which are derived from the client's key. Every request uses a key only if all earlier keys are spent, so at
// most one key of the sequence ever has another result.
type callWrite struct {
	s    *SQL
	call *SQLCall
	w    *Write

	attempt callAttempt
	exec    *record.SQLExec // the guard, and the statements of attempt.text
}

// callAttempt is what can differ between two proposals of a call.
type callAttempt struct {
	text string
	key  int // the position in the sequence of keys
}

func (c *callWrite) run(ctx context.Context) (record.Result, error) {
	err := c.prepare(ctx, c.s.cachedText)
	if err != nil && ctx.Err() == nil {
		err = c.prepareLatest(ctx) // The error may be due to an outdated text.
	}
	if err != nil {
		return record.Result{}, err
	}
	for attempts := 1; ; attempts++ {
		tried, w := c.attempt, c.options()
		res, err := c.s.n.write(ctx, c.exec, w)
		switch {
		case refusedByGuard(&res):
			c.attempt.key++
		case !fault.Is(err, fault.IdempotencyMismatch):
			c.w.Replayed = w.Replayed
			return res, err
		}
		if attempts == maxCallAttempts {
			return record.Result{}, errTextChanges
		}
		// After a mismatch, either this request or an earlier one may have had an outdated text.
		if err := c.prepareLatest(ctx); err != nil {
			return record.Result{}, err
		}
		c.skipSpentKeys(ctx)
		if c.attempt == tried {
			return res, err
		}
	}
}

// options returns the options of the write with the current key of the sequence, which begins with the client's key.
func (c *callWrite) options() *Write {
	w := *c.w
	if c.attempt.key > 0 && w.Idempotent() {
		w.key = idempotency.DeriveKey(w.key, c.attempt.key)
	}
	return &w
}

// prepare builds the record for the text that lookUp returns.
func (c *callWrite) prepare(ctx context.Context, lookUp func(context.Context, *SQLCall) (string, error)) error {
	text, err := lookUp(ctx, c.call)
	if err != nil {
		return err
	}
	statements, err := c.call.Bind(text)
	if err != nil {
		return err
	}
	guard := record.SQLStatement{SQL: []byte(sqlGuard), Params: c.call.key()}
	guard.Params.Add(record.SQLValue{Type: record.SQLBlob, Bytes: []byte(text)})
	guarded, own := record.NewSQLExec(guard), record.NewSQLExec()
	for s := range statements {
		guarded.Add(s)
		own.Add(s)
	}
	c.attempt.text, c.exec = text, guarded
	// check has nothing to rewrite here, because each statement of a set begins with its verb.
	return c.s.check(ctx, own, sqlite.Allowed{Reads: own.Len() > 1})
}

// prepareLatest is like prepare for the text that the leader has.
func (c *callWrite) prepareLatest(ctx context.Context) error {
	if err := c.s.awaitLatestTexts(ctx); err != nil {
		return err
	}
	return c.prepare(ctx, c.s.loadText)
}

// skipSpentKeys passes over the keys that earlier requests have spent, as far as this node knows.
func (c *callWrite) skipSpentKeys(ctx context.Context) {
	for ; c.w.Idempotent(); c.attempt.key++ {
		w := c.options()
		res, ok := c.s.n.fsm.StoredResult(ctx, w.principal, []byte(w.key))
		if !ok || !refusedByGuard(&res) {
			return
		}
	}
}

// refusedByGuard reports whether a call's record has failed because its text or the whole table was gone.
func refusedByGuard(res *record.Result) bool {
	f := res.Fault
	return f != nil && f.HasOperation && f.Operation == 0 && f.SQLiteCode == "SQLITE_ERROR"
}

// withoutOperation removes the index of a statement from err, because the client has sent only the call.
func withoutOperation(err error) error {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return err
	}
	whole := *f
	whole.Operation, whole.HasOperation = 0, false
	return &whole
}
