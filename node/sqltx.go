package node

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
)

// How long an SQL transaction may be idle.
const (
	DefaultSQLTimeout = 5 * time.Second
	MaxSQLTimeout     = time.Minute
)

// Begin begins a transaction that only owner can use, and returns its id. An immediate one waits
// for the write lock.
func (s *SQL) Begin(
	ctx context.Context, owner []byte, mode record.SQLMode, timeout time.Duration, w *Write,
) (id string, offset uint64, err error) {
	if err := s.CheckEnabled(); err != nil {
		return "", 0, err
	}
	res, err := s.n.write(ctx, &record.SQLBegin{Owner: owner, Mode: mode, TimeoutMS: timeout.Milliseconds()}, w)
	return fmt.Sprintf("%016x", res.Transaction), res.Offset, err
}

// SQLTransaction is a handle of a transaction that may have begun on any node. If that is not open,
// all methods return fault.TransactionEnded.
type SQLTransaction struct {
	Meter Meter // is told the time of queries; nil = nobody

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

func (t *SQLTransaction) step(ctx context.Context, op record.SQLStepOp, data []byte, w *Write) (record.Result, error) {
	return t.s.n.write(ctx, &record.SQLStep{Transaction: t.id, Owner: t.owner, Op: op, Data: data}, w)
}

// local returns the transaction as this node has applied it.
func (t *SQLTransaction) local() sqltx.Handle { return t.s.n.fsm.SQLTransaction(t.id, t.owner) }

// Exec is SQL.Exec within the transaction. It also takes a statement about a savepoint. If the
// statements are refused, the transaction stays open, unless they exceed a limit or roll it back.
func (t *SQLTransaction) Exec(ctx context.Context, x record.SQLExec, w *Write) (record.Result, error) {
	op, data, err := t.encode(ctx, &x)
	if err != nil {
		return record.Result{}, err
	}
	defer t.keepAlive(ctx)()
	step, err := t.step(ctx, op, data, w)
	if err != nil {
		return step, err
	}
	res, ended, err := t.local().Result(ctx, &step)
	if ended {
		t.abort(ctx)
	}
	return res, err
}

func (t *SQLTransaction) encode(ctx context.Context, x *record.SQLExec) (record.SQLStepOp, []byte, error) {
	if len(x.Statements) == 1 && len(x.Statements[0].Params) == 0 {
		if op, name := syntax.ParseSavepoint(x.Statements[0].SQL); op != record.StepExec {
			return op, []byte(name), nil
		}
	}
	err := t.s.plan(ctx, x, true)
	return record.StepExec, record.Encode(x), err
}

// Query is SQL.Query within the transaction. large is that of sqlite.Query.
func (t *SQLTransaction) Query(
	ctx context.Context, statement record.SQLStatement, large bool,
) (record.SQLResult, uint64, error) {
	step, err := t.step(ctx, record.StepRead, nil, nil)
	if err != nil {
		return record.SQLResult{}, 0, t.s.n.readFault(err)
	}
	defer t.keepAlive(ctx)()
	if err := beginScan(ctx, t.Meter); err != nil {
		return record.SQLResult{}, step.Offset, err
	}
	defer endScan(t.Meter)
	query := sqlite.Query{SQLStatement: statement, Large: large, Now: t.s.n.fsm.Now()}
	res, err := t.local().Query(ctx, step.Index, &query)
	if err == nil {
		return res, step.Offset, nil
	}
	f := t.s.fault(ctx, err)
	if ctx.Err() == nil && sqlite.ExceedsLimit(f) {
		t.abort(ctx)
	}
	return record.SQLResult{}, step.Offset, f.At(step.Offset)
}

// keepAlive restarts the timeout of the transaction while a statement waits or runs, and at its end.
func (t *SQLTransaction) keepAlive(ctx context.Context) (stop func()) {
	timeout, open := t.local().Timeout()
	if !open {
		timeout = DefaultSQLTimeout
	}
	began, stopping, stopped := time.Now(), make(chan struct{}), make(chan struct{})
	ping := func() bool {
		_, err := t.step(ctx, record.StepKeepAlive, nil, nil)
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
		close(stopping)
		if !timer.Stop() {
			<-stopped
		}
		if time.Since(began) > timeout/16 && ctx.Err() == nil {
			ping()
		}
	}
}

// abort frees the lock of a transaction that cannot commit. If that fails, its timeout does it.
func (t *SQLTransaction) abort(ctx context.Context) { _, _ = t.Rollback(ctx, nil) }

// Rollback ends the transaction without an effect.
func (t *SQLTransaction) Rollback(ctx context.Context, w *Write) (offset uint64, err error) {
	res, err := t.step(ctx, record.StepRollback, nil, w)
	return res.Offset, err
}

// Commit makes the changes visible. If it is refused, for example by a deferred foreign key, the
// transaction is rolled back.
func (t *SQLTransaction) Commit(ctx context.Context, w *Write) (offset uint64, err error) {
	if w == nil {
		w = &Write{}
	}
	for {
		w.stepsDone = record.Some(uint64(t.settle(ctx)))
		res, err := t.step(ctx, record.StepCommit, nil, w)
		if !sqltx.IsUnsettled(&res) || !task.Sleep(ctx, lanePoll) {
			return res.Offset, err
		}
	}
}

// settle lets the members finish the work of the transaction, so that they do not have to wait for
// it when they apply the commit. It returns the number of steps that have run.
func (t *SQLTransaction) settle(ctx context.Context) (done int) {
	local := t.local()
	before := local.Progress()
	if !before.Busy && !before.Unchecked && before.Took < sqlite.LongStep {
		return before.Done
	}
	defer t.keepAlive(ctx)()
	if p, ok := local.Wait(ctx); ok && p.Unchecked {
		_, _ = t.step(ctx, record.StepCheck, nil, nil)
	}
	p, ok := local.Wait(ctx)
	if !ok {
		return before.Done
	}
	awaitLanes(ctx, t.s.n.Members, p.Took)
	return p.Done
}
