package node

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// How long an SQL transaction may be idle.
const (
	DefaultSQLTimeout = 5 * time.Second
	MaxSQLTimeout     = time.Minute
)

// Begin begins a transaction that only owner can use, and returns its id. An immediate one waits
// for the write lock.
func (s *SQL) Begin(ctx context.Context, owner []byte, mode record.SQLMode, timeout time.Duration) (id string, offset uint64, err error) {
	if err := s.CheckEnabled(); err != nil {
		return "", 0, err
	}
	res, err := s.n.write(ctx, &record.SQLBegin{Owner: owner, Mode: mode, TimeoutMS: timeout.Milliseconds()})
	return fmt.Sprintf("%016x", res.Transaction), res.Offset, err
}

// SQLTransaction is a handle of a transaction that may have begun on any node. If that is not open,
// all methods return fault.TransactionEnded.
type SQLTransaction struct {
	s     *SQL
	id    uint64 // 0 = malformed
	owner []byte
}

// Transaction returns the handle for an id of Begin.
func (s *SQL) Transaction(id string, owner []byte) *SQLTransaction {
	t := &SQLTransaction{s: s, owner: owner}
	if n, err := strconv.ParseUint(id, 16, 64); err == nil {
		t.id = n
	}
	return t
}

// IsSQLTransactionID reports whether id has the form of those that Begin returns: 16 hexadecimal
// digits, with the top bit set.
func IsSQLTransactionID(id string) bool {
	if len(id) != 16 {
		return false
	}
	n, err := strconv.ParseUint(id, 16, 64)
	return err == nil && n>>63 == 1
}

func (t *SQLTransaction) step(ctx context.Context, op record.SQLStepOp, data []byte) (record.Result, error) {
	return t.s.n.write(ctx, &record.SQLStep{Transaction: t.id, Owner: t.owner, Op: op, Data: data})
}

// access returns the transaction as this node has applied it, without a pin.
func (t *SQLTransaction) access() (a sqltx.Access, open bool) {
	a, open = t.s.n.fsm.SQLTransactions().Access(t.id, t.owner)
	a.Pin.Release()
	a.Pin = nil
	return a, open
}

// Exec is SQL.Exec within the transaction. It also takes a statement about a savepoint. If the
// statements are refused, the transaction stays open, unless they exceed a limit or roll it back.
func (t *SQLTransaction) Exec(ctx context.Context, x record.SQLExec) (record.Result, error) {
	op, data, err := t.encode(ctx, &x)
	if err != nil {
		return record.Result{}, err
	}
	defer t.keepAlive(ctx)()
	step, err := t.step(ctx, op, data)
	if err != nil {
		return step, err
	}
	if step.Count == 0 { // a savepoint before the first write
		return record.Result{Offset: step.Offset, SQL: make([]record.SQLResult, 1)}, nil
	}
	o, err := t.outcome(ctx, &step)
	if err != nil {
		return step, err
	}
	if o.Ended {
		t.abort(ctx)
	}
	if o.Result == nil {
		return step, fault.New(fault.IdempotencyExpired, "the statement was carried out, but its answer is no longer kept").At(step.Offset)
	}
	res, err := record.DecodeResult(o.Result)
	if res.Offset = step.Offset; res.Fault != nil {
		return res, res.Fault.At(step.Offset)
	}
	for i := range res.SQL {
		res.SQL[i].Types = o.Types[i]
	}
	return res, toFault(err)
}

func (t *SQLTransaction) encode(ctx context.Context, x *record.SQLExec) (record.SQLStepOp, []byte, error) {
	if len(x.Statements) == 1 && len(x.Statements[0].Params) == 0 {
		if op, name := sqlite.ParseSavepoint(x.Statements[0].SQL); op != record.StepExec {
			return op, []byte(name), nil
		}
	}
	err := t.s.plan(ctx, x, true)
	return record.StepExec, record.Encode(x), err
}

// outcome waits until this node has run a step.
func (t *SQLTransaction) outcome(ctx context.Context, step *record.Result) (o sqlite.Outcome, err error) {
	for err = sqlite.ErrLaneClosed; errors.Is(err, sqlite.ErrLaneClosed); { // a restore opens another lane
		var applied bool
		var a sqltx.Access
		t.s.n.fsm.View(func(v *fsm.View) {
			applied = v.Index >= step.Index
			a, _ = t.access()
		})
		if a.Lane == nil && applied {
			return o, sqltx.ErrEnded.At(step.Offset)
		}
		if a.Lane == nil || ctx.Err() != nil {
			break
		}
		o, err = a.Lane.Outcome(ctx, step.Count)
	}
	if err != nil {
		return o, fault.New(fault.Timeout, "this node has not run the statement in time")
	}
	return o, nil
}

// Query is SQL.Query within the transaction. large is that of sqlite.Query.
func (t *SQLTransaction) Query(ctx context.Context, statement record.SQLStatement, large bool) (record.SQLResult, uint64, error) {
	ctx = withoutIdempotency(ctx)
	step, err := t.step(ctx, record.StepRead, nil)
	if err != nil {
		return record.SQLResult{}, 0, t.s.n.readFault(err)
	}
	defer t.keepAlive(ctx)()
	res, err := t.read(ctx, step.Index, &sqlite.Query{SQLStatement: statement, Large: large, Now: t.s.n.fsm.Now()})
	if err == nil {
		return res, step.Offset, nil
	}
	f := t.s.fault(ctx, err)
	if ctx.Err() == nil && sqlite.ExceedsLimit(f) {
		t.abort(ctx)
	}
	return record.SQLResult{}, step.Offset, f.At(step.Offset)
}

var errBehind = fault.New(fault.StaleRead, "this node has not applied the earlier statements of the transaction")

// read runs a query that the entry at index has announced.
func (t *SQLTransaction) read(ctx context.Context, index uint64, q *sqlite.Query) (res record.SQLResult, err error) {
	var reader *sqlite.Reader
	if a, _ := t.access(); a.Lane == nil && !a.Outdated {
		if reader, err = t.s.store().Reader(ctx); err != nil {
			return res, err
		}
		defer reader.Close()
	}
	var a sqltx.Access
	t.s.n.fsm.View(func(v *fsm.View) {
		var open bool
		switch a, open = t.s.n.fsm.SQLTransactions().Access(t.id, t.owner); {
		case v.Index < index || v.SQL.Replaying():
			err = errBehind
		case !open:
			err = sqltx.ErrEnded
		case a.Lane == nil && !a.Outdated:
			err = reader.Begin(q.Now)
		}
	})
	defer a.Pin.Release()
	switch {
	case err != nil:
	case a.Outdated:
		res, err = a.Pin.Query(ctx, q)
	case a.Lane == nil:
		res, err = reader.Query(ctx, q)
	default:
		if res, err = a.Lane.Query(ctx, q); errors.Is(err, sqlite.ErrLaneClosed) {
			err = errBehind // a retry finds out whether it has ended
		}
	}
	return res, err
}

// keepAlive restarts the timeout of the transaction while a statement waits or runs, and at its end.
func (t *SQLTransaction) keepAlive(ctx context.Context) (stop func()) {
	timeout := DefaultSQLTimeout
	if a, open := t.access(); open {
		timeout = a.Timeout
	}
	began, stopping, stopped := time.Now(), make(chan struct{}), make(chan struct{})
	ping := func() bool {
		_, err := t.step(withoutIdempotency(ctx), record.StepKeepAlive, nil)
		return ctx.Err() == nil && !fault.Is(err, fault.TransactionEnded)
	}
	timer := time.AfterFunc(timeout/4, func() {
		defer close(stopped)
		for ping() {
			select {
			case <-stopping:
				return
			case <-time.After(timeout / 4):
			}
		}
	})
	return func() {
		if close(stopping); !timer.Stop() {
			<-stopped
		}
		if time.Since(began) > timeout/16 && ctx.Err() == nil {
			ping()
		}
	}
}

// abort frees the lock of a transaction that cannot commit. If that fails, its timeout does it.
func (t *SQLTransaction) abort(ctx context.Context) { _, _ = t.Rollback(withoutIdempotency(ctx)) }

// Rollback ends the transaction without an effect.
func (t *SQLTransaction) Rollback(ctx context.Context) (offset uint64, err error) {
	res, err := t.step(ctx, record.StepRollback, nil)
	return res.Offset, err
}

// Commit makes the changes visible. If it is refused, for example by a deferred foreign key, the
// transaction is rolled back.
func (t *SQLTransaction) Commit(ctx context.Context) (offset uint64, err error) {
	if a, _ := t.access(); a.Lane != nil {
		t.settle(withoutIdempotency(ctx), a.Lane)
	}
	res, err := t.step(ctx, record.StepCommit, nil)
	return res.Offset, err
}

// settle lets the members finish the work of the transaction, so that they do not have to wait for
// it when they apply the commit. Its result is the same without that.
func (t *SQLTransaction) settle(ctx context.Context, lane *sqlite.Lane) {
	p := lane.Progress()
	if !p.Busy && !p.Unchecked && p.Took < sqlite.LongStep {
		return
	}
	defer t.keepAlive(ctx)()
	if lane.Wait(ctx) == nil && lane.Progress().Unchecked {
		_, _ = t.step(ctx, record.StepCheck, nil)
	}
	if lane.Wait(ctx) == nil {
		awaitLanes(ctx, t.s.n.Members, lane.Progress().Took)
	}
}
