package node

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	endlessQuery  = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT i FROM n WHERE i < 0"
	endlessInsert = "INSERT INTO t " + endlessQuery
)

var anHour = record.SQLLimits{Trusted: true, TimeoutMS: 3600_000}

// openStrict starts a node with the table t, on which statements soon exceed the limit on steps.
func openStrict(t *testing.T) *Node {
	t.Helper()
	t.Parallel()
	n := open(t, func(s *settings) { s.SQL.Open, s.SQL.MeterScale = true, func() float64 { return 1000 } })
	if _, err := n.SQL.Exec(timeout(t), execOf("CREATE TABLE t(a UNIQUE)"), nil); err != nil {
		t.Fatal(err)
	}
	return n
}

// logStep adds a statement of tx to the log, and does not wait for its result.
func logStep(t *testing.T, tx *SQLTransaction, sql string) record.Result {
	t.Helper()
	tx.After = record.SQLPosition{}
	step, err := tx.step(timeout(t), record.StepExec, record.Encode(execOf(sql)), nil)
	if err != nil {
		t.Fatal(err)
	}
	return step
}

// TestFailureOutlastsItsTransaction lets other requests end the transaction after a statement has failed, but before
// the statement's request has fetched its result or logged its rollback.
func TestFailureOutlastsItsTransaction(t *testing.T) {
	n, ctx := openStrict(t), timeout(t)
	const conflict = "INSERT OR ROLLBACK INTO t VALUES (1), (1)"
	query := func(tx *SQLTransaction) error { _, _, err := tx.Query(ctx, sqlOf("SELECT 1"), false); return err }
	write := func(tx *SQLTransaction) error { _, err := tx.Exec(ctx, execOf("DELETE FROM t"), nil); return err }
	commit := func(tx *SQLTransaction) error { _, err := tx.Commit(ctx, nil); return err }
	for name, c := range map[string]struct {
		sql, want string
		other     func(*SQLTransaction) error
	}{
		"limit and query":     {endlessInsert, "steps", query},
		"limit and write":     {endlessInsert, "steps", write},
		"limit and commit":    {endlessInsert, "steps", commit},
		"conflict and write":  {conflict, "UNIQUE", write},
		"conflict and commit": {conflict, "UNIQUE", commit},
	} {
		tx := beginTransaction(t, n, record.SQLImmediate)
		step := logStep(t, tx, c.sql)
		if err := c.other(n.SQL.Transaction(tx.ID(), nil)); !fault.Is(err, fault.TransactionEnded) {
			t.Fatalf("%s: the other request returns %v", name, err)
		}
		_, err := tx.result(ctx, &step)
		if own := tx.ownFault(err, step.Count); !fault.Is(own, fault.SQLite) || !strings.Contains(own.Error(), c.want) {
			t.Errorf("%s: the statement returns %v", name, own)
		}
		if later := tx.ownFault(err, step.Count+1); !fault.Is(later, fault.TransactionEnded) {
			t.Errorf("%s: a later statement returns %v", name, later)
		}
		if foreign := n.SQL.Transaction(tx.ID(), []byte("other")).ownFault(err, step.Count); !fault.Is(foreign, fault.TransactionEnded) {
			t.Errorf("%s: another owner gets %v", name, foreign)
		}
		if err := tx.logExcess(ctx); err != nil {
			t.Errorf("%s: the rollback is not confirmed: %v", name, err)
		}
	}
}

func TestCommitIsNotTakenForAnAbort(t *testing.T) {
	n, ctx := openStrict(t), timeout(t)
	tx := beginTransaction(t, n, record.SQLImmediate)
	logStep(t, tx, "INSERT INTO t VALUES (1)")
	if _, err := tx.Commit(ctx, nil); err != nil {
		t.Fatal(err)
	}
	if err := tx.logExcess(ctx); !fault.Is(err, fault.TransactionEnded) {
		t.Errorf("the rollback of a committed transaction returns %v", err)
	}
}

// watchedContext calls a function when a request first waits.
type watchedContext struct {
	context.Context
	waits func()
}

func (c watchedContext) Done() <-chan struct{} {
	c.waits()
	return c.Context.Done()
}

// TestCommitReportsItsCheck lets another node report that the commit's check of the foreign keys has exceeded a limit,
// while the commit still waits for this node.
func TestCommitReportsItsCheck(t *testing.T) {
	n, ctx := openStrict(t), timeout(t)
	tx := beginTransaction(t, n, record.SQLImmediate)
	tx.Limit(anHour)
	logStep(t, tx, endlessInsert)
	check, err := tx.step(ctx, record.StepCheck, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	failed := &sqlite.FailedStep{Number: check.Count, Fault: fault.New(fault.SQLite, "the check is too long")}
	abort := sync.OnceFunc(func() {
		if _, err := n.SQL.proposeAbort(ctx, sqltx.NewStepAbort(tx.id, failed)); err != nil {
			t.Error(err)
		}
	})
	if _, err := tx.Commit(watchedContext{ctx, abort}, nil); err == nil || err.Error() != failed.Fault.Error() {
		t.Errorf("the commit returns %v", err)
	}
	if _, err := tx.Commit(ctx, nil); !fault.Is(err, fault.TransactionEnded) {
		t.Errorf("the next commit returns %v", err)
	}
}

// TestLifetimeEndsARequest lets the leader end a transaction at its timeout before the request's own timer fires.
func TestLifetimeEndsARequest(t *testing.T) {
	n, ctx := openStrict(t), timeout(t)
	for name, request := range map[string]func(tx *SQLTransaction) error{
		"write": func(tx *SQLTransaction) error { _, err := tx.Exec(ctx, execOf(endlessInsert), nil); return err },
		"query": func(tx *SQLTransaction) error { _, _, err := tx.Query(ctx, sqlOf(endlessQuery), false); return err },
	} {
		var tx *SQLTransaction
		// On a busy machine, a short transaction may end before its request has begun.
		for lifetime := int64(100); tx == nil || tx.end == 0; lifetime *= 2 {
			var err error
			w := &Write{SQLLimits: record.SQLLimits{Trusted: true, TimeoutMS: lifetime}}
			if tx, _, err = n.SQL.Begin(ctx, nil, record.SQLImmediate, MaxSQLTimeout, w); err != nil {
				t.Fatal(err)
			}
			tx.Limit(anHour)
		}
		tx.limits = anHour
		if f, ok := errors.AsType[*fault.Error](request(tx)); !ok || f.Message != sqlite.ErrTimeout.Message {
			t.Errorf("the %s returns %v", name, f)
		}
	}
}
