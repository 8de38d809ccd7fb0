package node

import (
	"cmp"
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
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/write"
)

// DefaultSQLTimeout and MaxSQLTimeout are the default and the maximum time that an SQL transaction may be
// idle.
const (
	DefaultSQLTimeout = 5 * time.Second
	MaxSQLTimeout     = time.Minute
)

// If at least lingerQueue requests already wait for the write lock, Begin delays its record for up to
// beginLinger so that it can share a log entry with the next commit. A separate entry would cost as much as
// all statements of a short transaction.
const (
	lingerQueue = 2
	beginLinger = 5 * time.Millisecond
)

// Begin begins a transaction that only the client identified by owner can use. timeout is how long the
// transaction may be idle. In mode record.SQLImmediate, it waits for the write lock.
func (s *SQL) Begin(
	ctx context.Context, owner []byte, mode record.SQLMode, timeout time.Duration, w *Write,
) (t *SQLTransaction, offset uint64, err error) {
	if err := s.CheckEnabled(); err != nil {
		return nil, 0, err
	}
	if mode == record.SQLImmediate && s.Transactions().Waiting >= lingerQueue {
		ctx = replication.Linger(ctx, beginLinger)
	}
	if mode != record.SQLImmediate {
		s.n.fsm.SQLTransactions().YieldBegin(ctx)
	}
	res, err := s.n.write(ctx, &record.SQLBegin{Owner: owner, Mode: mode, TimeoutMS: timeout.Milliseconds()}, w)
	if err != nil {
		return nil, res.Offset, err
	}
	t = &SQLTransaction{s: s, id: res.Transaction, owner: owner}
	if mode == record.SQLImmediate {
		t.After = sqltx.Start(t.id)
	}
	return t, res.Offset, nil
}

// SQLTransaction is one caller's handle to a transaction that may have begun on any node. If the
// transaction is not open, all methods return fault.TransactionEnded.
//
// Each request within a transaction is called a step. A draft is a step that this node has run and answered
// before it is in the log.
type SQLTransaction struct {
	// Meter, if not nil, is charged for the time that queries take.
	Meter Meter

	// After is the position of the last statement whose result the caller has received. Begin and Exec set
	// it while the transaction holds the write lock. A request fails with fault.DraftsMissing if neither
	// the log nor this node has that statement. If After is zero, the request runs after the statements in
	// the log.
	After record.SQLPosition
	// Salt belongs to the statement at After, if that statement was answered as a draft. Redo needs it.
	Salt record.Secret
	// MayDraft allows the next Exec to run its statements on this node and return their results before they are
	// in the log. It has no effect unless After is set, and it must not be set when the client retries a
	// request.
	MayDraft bool
	// Drafts is the number of recent statements that were answered but may not be in the log yet; see Redo.
	Drafts int

	s      *SQL
	id     uint64 // zero if the client sent a malformed id
	owner  []byte
	limits record.SQLLimits // the limits that Limit has set
	end    int64            // the store's time at which the transaction ends, if Limit has found a timeout; or zero
}

// Transaction returns a handle to the transaction with the given id.
func (s *SQL) Transaction(id string, owner []byte) *SQLTransaction {
	t := &SQLTransaction{s: s, owner: owner}
	if n, err := strconv.ParseUint(id, 16, 64); err == nil {
		t.id = n
	}
	return t
}

// ID returns the id by which clients name the transaction.
func (t *SQLTransaction) ID() string { return fmt.Sprintf("%016x", t.id) }

// HoldsLock reports whether the transaction holds the write lock, as far as this node has applied the log.
func (t *SQLTransaction) HoldsLock() bool { return t.id != 0 && t.s.n.sqlQueue.holder() == t.id }

// IsSQLTransactionID reports whether id has the form of SQLTransaction.ID: 16 hexadecimal
// digits, with the top bit set.
func IsSQLTransactionID(id string) bool {
	if len(id) != 16 {
		return false
	}
	n, err := strconv.ParseUint(id, 16, 64)
	return err == nil && n>>63 == 1
}

// advance updates t.After, t.Salt and t.Drafts after a statement.
func (t *SQLTransaction) advance(a *sqltx.Answer) {
	if !a.Position.IsZero() {
		t.After, t.Salt, t.Drafts = a.Position, a.Salt, a.Drafts
	}
}

// propose adds one step of the transaction to the log.
func (t *SQLTransaction) propose(
	ctx context.Context, op record.SQLStepOp, data []byte, w *Write,
) (record.Result, error) {
	return t.s.n.write(ctx, &record.SQLStep{Transaction: t.id, Owner: t.owner, Op: op, Data: data}, w)
}

// step is like propose, but the record also carries t.After and the transaction's drafts. A draft is a statement
// that this node has run but not yet written to the log.
func (t *SQLTransaction) step(ctx context.Context, op record.SQLStepOp, data []byte, w *Write) (record.Result, error) {
	if w == nil {
		w = &Write{}
	}
	w.SQLLimits = cmp.Or(t.limits, w.SQLLimits)
	w.progress.After, w.progress.Drafts = t.After, t.local().Drafts()
	return t.propose(ctx, op, data, w)
}

// local returns a handle to this node's copy of the transaction's state.
func (t *SQLTransaction) local() sqltx.Handle { return t.s.n.fsm.SQLTransaction(t.id, t.owner) }

// Exec is like SQL.Exec, but runs within the transaction and also accepts a savepoint statement. If the
// statements fail, the transaction stays open, unless they exceed a limit or roll it back.
func (t *SQLTransaction) Exec(ctx context.Context, x *record.SQLExec, w *Write) (record.Result, error) {
	op, data, err := t.encode(ctx, x)
	if err != nil {
		return record.Result{}, err
	}
	a, drafted := t.draft(ctx, op, data)
	if !drafted {
		if a, err = t.log(ctx, op, data, a.Position.Step, w); err != nil {
			return record.Result{}, explainLimit(err)
		}
	}
	if a.Exceeded {
		if err := t.logExcess(ctx); err != nil {
			return record.Result{}, err
		}
	} else if a.Ended {
		t.release(ctx)
	}
	t.advance(&a)
	if a.Result.Fault != nil {
		return a.Result, explainLimit(a.Result.Fault.At(a.Result.Offset))
	}
	return a.Result, nil
}

// draft tries to run a step of the transaction on this node alone, without writing the step to the log first. ok is
// false if the step must go through the log instead. That is the case, for example, while writes are refused for
// lack of disk space or memory.
func (t *SQLTransaction) draft(ctx context.Context, op record.SQLStepOp, data []byte) (a sqltx.Answer, ok bool) {
	n, allowed := t.s.n, t.MayDraft
	t.MayDraft = false
	if !allowed || !t.mayBypassLog() || n.Reserves.Admit(write.Growing) != nil || n.Reserves.SQLIsLow() {
		return a, false
	}
	local := t.local()
	local.DraftLimits = t.limits
	a, ok = local.Draft(ctx, t.After, op, data, n.fsm.Now())
	a.Result.Offset = n.fsm.Offset()
	return a, ok
}

func (t *SQLTransaction) mayBypassLog() bool { return !t.After.IsZero() && t.s.n.failure.err() == nil }

// log writes a step of the transaction to the log and waits for its answer. draft is the step's number if it has
// begun to run as a draft, or zero.
func (t *SQLTransaction) log(
	ctx context.Context, op record.SQLStepOp, data []byte, draft uint64, w *Write,
) (sqltx.Answer, error) {
	defer t.keepAlive(ctx)()
	step, err := t.step(ctx, op, data, w)
	if err != nil {
		return sqltx.Answer{}, t.ownFault(err, draft)
	}
	a, err := t.result(ctx, &step)
	return a, t.ownFault(err, step.Count)
}

// Redo writes a draft to the log. A draft is a statement whose result the client received before the statement
// was replicated. The logged statement keeps that original result. x must be the argument of the original Exec
// call, and t.After and t.Salt what the call set. All earlier drafts must already be in the log.
func (t *SQLTransaction) Redo(ctx context.Context, x *record.SQLExec, w *Write) (offset uint64, err error) {
	op, data, err := t.encode(ctx, x)
	if err != nil {
		return 0, err
	}
	draft := record.SQLDraft{SQLPosition: t.After, Op: op, Data: data, Salt: t.Salt}
	w.progress = record.SQLProgress{After: t.After, Drafts: []record.SQLDraft{draft}}
	res, err := t.propose(ctx, record.StepKeepAlive, nil, w)
	return res.Offset, err
}

// Flush logs the statements that this node has answered but not yet written to the log.
func (t *SQLTransaction) Flush(ctx context.Context) (offset uint64, err error) {
	res, err := t.step(ctx, record.StepKeepAlive, nil, nil)
	if err == nil {
		t.Drafts = 0
	}
	return res.Offset, err
}

func (t *SQLTransaction) encode(ctx context.Context, x *record.SQLExec) (record.SQLStepOp, []byte, error) {
	if x.Len() == 1 {
		s := x.Statement(0)
		if op, name := syntax.ParseSavepoint(s.SQL); op != record.StepExec && s.Params.Len() == 0 {
			return op, []byte(name), nil
		}
	}
	err := t.s.plan(ctx, x, true)
	return record.StepExec, record.Encode(x), err
}

// Query is like SQL.Query, but runs within the transaction. large raises the limits on the size of the
// result; see sqlite.Query.Large.
func (t *SQLTransaction) Query(
	ctx context.Context, statement record.SQLStatement, large bool,
) (record.SQLResult, uint64, error) {
	return t.query(ctx, &sqlite.Query{SQLStatement: statement, Large: large})
}

func (t *SQLTransaction) query(ctx context.Context, q *sqlite.Query) (record.SQLResult, uint64, error) {
	run, offset, err := t.announce(ctx)
	if err != nil {
		return record.SQLResult{}, 0, t.s.n.readFault(t.ownFault(err, 0))
	}
	defer t.keepAlive(ctx)()
	if err := beginScan(ctx, t.Meter); err != nil {
		return record.SQLResult{}, offset, err
	}
	defer endScan(t.Meter)
	res, err := t.runQuery(ctx, run, q)
	if err == nil {
		return res, offset, nil
	}
	f := t.s.fault(ctx, err)
	if (f.Code == fault.TransactionEnded || f.Code == fault.StaleRead) && t.outlived() {
		f = sqlite.ErrTimeout
	}
	if t.local().Progress().Excess != nil {
		if err := t.logExcess(ctx); err != nil {
			return record.SQLResult{}, offset, t.s.n.readFault(err)
		}
	} else if ctx.Err() == nil && sqlite.ExceedsLimit(f) {
		t.release(ctx)
	}
	return record.SQLResult{}, offset, f.At(offset)
}

// runQuery runs q by calling run. Like any other query, q first waits for its turn, unless the transaction holds the
// write lock, for which other requests may be waiting.
func (t *SQLTransaction) runQuery(ctx context.Context, run sqltx.QueryFunc, q *sqlite.Query) (record.SQLResult, error) {
	n := t.s.n
	ctx = WithQueryLimits(ctx, t.limits)
	if n.sqlQueue.holder() != t.id {
		turn, err := n.awaitTurn(ctx, sqlKind(q.SQL), t.Meter)
		if err != nil {
			return record.SQLResult{}, err
		}
		defer turn.End()
		ctx = turn
	}
	q.Now = n.fsm.Now()
	return run(ctx, q)
}

// announce returns the function that runs a query in the transaction. It first announces the query to all nodes
// by adding a record.StepRead to the log. It skips that record if this node already has every statement whose
// effects the query must see.
func (t *SQLTransaction) announce(ctx context.Context) (run sqltx.QueryFunc, offset uint64, err error) {
	if store := t.s.n.fsm; t.mayBypassLog() {
		if run := t.local().Unannounced(t.After, store.Now()); run != nil {
			return run, store.Offset(), nil
		}
	}
	step, err := t.step(ctx, record.StepRead, nil, nil)
	return t.local().Announced(step.Index), step.Offset, err
}

// keepAlive periodically resets the transaction's idle timeout while a statement waits or runs. The caller
// calls stop when the statement ends, which resets the timeout once more if necessary.
func (t *SQLTransaction) keepAlive(ctx context.Context) (stop func()) {
	timeout, open := t.local().Timeout()
	if !open {
		timeout = DefaultSQLTimeout
	}
	began, stopping, stopped := time.Now(), make(chan struct{}), make(chan struct{})
	ping := func() bool {
		_, err := t.propose(ctx, record.StepKeepAlive, nil, nil)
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
		if time.Since(began) > timeout/16 && ctx.Err() == nil && !t.local().HasFullTimeout(t.s.n.fsm.Now()) {
			ping()
		}
	}
}

// Rollback ends the transaction and discards its changes.
func (t *SQLTransaction) Rollback(ctx context.Context, w *Write) (offset uint64, err error) {
	res, err := t.propose(ctx, record.StepRollback, nil, w)
	return res.Offset, err
}

// Commit makes the changes visible. If it is refused, for example by a deferred foreign key, the
// transaction is rolled back.
func (t *SQLTransaction) Commit(ctx context.Context, w *Write) (offset uint64, err error) {
	if w == nil {
		w = &Write{}
	}
	for {
		if refusal := t.settle(ctx); refusal != nil {
			// Return the refusal only if the rollback succeeds. A failed rollback may mean that an earlier call of
			// Commit has already committed the transaction. The StepCommit below then reports the actual outcome.
			if offset, err := t.abort(ctx); err == nil {
				return offset, refusal.At(offset)
			}
		}
		w.progress.Done = t.local().Done(!t.After.IsZero())
		res, err := t.step(ctx, record.StepCommit, nil, w)
		if !sqltx.IsUnsettled(&res) || !task.Sleep(ctx, lanePoll) {
			return res.Offset, err
		}
	}
}

// settle waits until the members have run the transaction's statements in the background, so that applying the
// commit does not block on these statements. It returns an error if the commit must be refused, for example
// because the transaction has exceeded a limit.
func (t *SQLTransaction) settle(ctx context.Context) (refusal *fault.Error) {
	p := t.local().Progress()
	if p.Busy || p.Unchecked || p.Took >= sqlite.LongStep {
		refusal = t.awaitWork(ctx)
		p = t.local().Progress()
		if failed, _ := t.local().Aborted(); failed != nil { // Another request has noticed the failure first.
			return commitRefusal(failed)
		}
	}
	// A violated foreign key is left to the commit record, whose result is stored under the idempotency key.
	if p.Excess != nil || p.Failed != nil && p.Failed.Op != record.StepCheck {
		return commitRefusal(p.Failed)
	}
	return refusal
}

func (t *SQLTransaction) awaitWork(ctx context.Context) *fault.Error {
	defer t.keepAlive(ctx)()
	running, cancel := t.timed(ctx)
	defer cancel()
	local := t.local()
	// StepCheck checks the foreign keys ahead of the commit. Its record also carries the drafts (statements that
	// only this node has run) into the log. If any drafts were missing from the log at the commit, this node would
	// have to undo them while it applies the commit.
	if p, ok := local.Wait(running); ok && (p.Unchecked || p.Took >= sqlite.LongStep && p.Done < sqltx.MaxSteps) {
		_, _ = t.step(ctx, record.StepCheck, nil, nil) // If this fails, the commit reports the same error.
	}
	switch p, ok := local.Wait(running); {
	case ok:
		return awaitLanes(ctx, t.s.n.Members, p.Took)
	case timedOut(running) || t.outlived():
		return sqlite.ErrTimeout
	}
	return nil
}
