package livequery

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// An auditTest has a table t with the rows 1 and 2 on one page, and queries that follow row 1.
type auditTest struct {
	t     *testing.T
	store *sqlite.Store
	hub   *Hub
	index uint64
}

// inAuditTest calls test in simulated time.
func inAuditTest(t *testing.T, test func(a *auditTest)) {
	synctest.Test(t, func(t *testing.T) {
		a := &auditTest{t: t, store: openStore(t), hub: NewHub(sqlite.MaxLiveBytes, DefaultAuditInterval)}
		a.write("CREATE TABLE t(id INTEGER PRIMARY KEY, x)")
		a.write("INSERT INTO t VALUES (1, 10), (2, 20)")
		test(a)
		time.Sleep(time.Minute) // The journal may still be resting.
	})
}

func (a *auditTest) write(sql string) {
	a.index++
	change := record.Change{Format: record.FormatVersioned}
	runner := a.store.Runner()
	res, err := runner.Exec(&change, a.index, record.Encode(record.NewSQLExec(statementOf(sql))))
	if err := errors.Join(err, a.store.Flush(), a.store.Commit(a.index), a.store.Next()); err != nil || res.Fault != nil {
		a.t.Fatal(err, res.Fault)
	}
}

func statementOf(sql string) record.SQLStatement { return record.SQLStatement{SQL: []byte(sql)} }

const firstRow = "SELECT x FROM t WHERE id = 1"

func (a *auditTest) follow(statements ...Statement) directRunner {
	r := directRunner{a.t, a.store, a.hub.Open(statements, firstInteger)}
	a.t.Cleanup(r.query.Close)
	if _, err := r.query.First(a.t.Context(), 0, 0, r); err != nil {
		a.t.Fatal(err)
	}
	return r
}

// isDueWithin reports whether AwaitChange returns within the given time.
func (a *auditTest) isDueWithin(r directRunner, d time.Duration) bool {
	ctx, cancel := context.WithTimeout(a.t.Context(), d)
	defer cancel()
	return r.query.AwaitChange(ctx) == nil
}

// audit expects that an audit becomes due in time, and performs it.
func (a *auditTest) audit(r directRunner) Run {
	a.t.Helper()
	if !a.isDueWithin(r, DefaultAuditInterval) || !r.query.NeedsOnlyAudit() {
		a.t.Fatal("no audit is due")
	}
	run, err := r.query.Audit(a.t.Context(), r)
	if err != nil {
		a.t.Fatal(err)
	}
	return run
}

func TestAuditFollowsOnlyAWriteToThePages(t *testing.T) {
	inAuditTest(t, func(a *auditTest) {
		r := a.follow(Statement{SQLStatement: statementOf(firstRow)})
		for range 2 {
			if a.isDueWithin(r, time.Hour) {
				a.t.Fatal("a run is due without a write")
			}
			a.write("UPDATE t SET x = x + 1 WHERE id = 2")
			if run := a.audit(r); run.Audits != 1 || run.Missed != 0 || run.Executed || run.Size() != 0 {
				a.t.Errorf("the audit is %+v", run)
			}
		}
	})
}

// TestAuditRepairsAMissedUpdate makes a query believe that it has sent other rows and read another text.
func TestAuditRepairsAMissedUpdate(t *testing.T) {
	inAuditTest(t, func(a *auditTest) {
		call := &Call{Lookup: statementOf(firstRow), Bind: func(*record.SQLResult, error) (record.SQLStatement, error) {
			return statementOf(firstRow), nil
		}}
		r := a.follow(Statement{SQLStatement: statementOf(firstRow), Call: call})
		q := r.query
		q.state.results[0].hash, q.subscriptions[0].sent = digest{1}, digest{1}
		q.state.lookups[0].found.Rows = nil
		a.write("UPDATE t SET x = x + 1 WHERE id = 2")
		if run := a.audit(r); run.Audits != 2 || run.Missed != 2 || fmt.Sprintf("%s", run.Results) != "[10]" {
			a.t.Errorf("the audit is %+v", run)
		}
	})
}

// TestRandomStatementIsNotAudited checks that a statement with random numbers has only runs that are charged. It could
// otherwise be quick in its first run, and slow in its audits.
func TestRandomStatementIsNotAudited(t *testing.T) {
	inAuditTest(t, func(a *auditTest) {
		r := a.follow(Statement{SQLStatement: statementOf("SELECT random() FROM t WHERE id = 1")})
		a.write("UPDATE t SET x = x + 1 WHERE id = 2")
		if !a.isDueWithin(r, DefaultAuditInterval) || r.query.NeedsOnlyAudit() {
			a.t.Fatal("the write has not caused a run")
		}
		if run, err := r.query.Next(a.t.Context(), r); err != nil || !run.Executed || run.Audits != 0 || run.Missed != 0 {
			a.t.Errorf("the run is %+v, with the error %v", run, err)
		}
	})
}

func TestViewersShareAnAudit(t *testing.T) {
	inAuditTest(t, func(a *auditTest) {
		s := Statement{SQLStatement: statementOf(firstRow)}
		first, second := a.follow(s), a.follow(s)
		a.write("UPDATE t SET x = x + 1 WHERE id = 2")
		if one, other := a.audit(first), a.audit(second); one.Audits != 1 || other.Audits != 0 || other.Saved != 0 {
			a.t.Errorf("the audits are %+v and %+v", one, other)
		}
	})
}

// TestBusyConnectionIsAudited follows a row that changes all the time beside a row that never does.
func TestBusyConnectionIsAudited(t *testing.T) {
	inAuditTest(t, func(a *auditTest) {
		r := a.follow(Statement{SQLStatement: statementOf(firstRow)}, Statement{SQLStatement: statementOf("SELECT sum(x) FROM t")})
		audits := 0
		for range DefaultAuditInterval/time.Second - 1 {
			a.write("UPDATE t SET x = x + 1 WHERE id = 2")
			time.Sleep(time.Second)
			run, err := r.query.Next(a.t.Context(), r)
			if err != nil {
				a.t.Fatal(err)
			}
			audits += run.Audits
		}
		if audits != 1 {
			a.t.Errorf("%d audits have run", audits)
		}
	})
}

// starvedRunner is a Runner whose turn never comes.
type starvedRunner struct{ directRunner }

func (starvedRunner) Run(ctx context.Context) (Run, error) {
	<-ctx.Done()
	return Run{}, ctx.Err()
}

func TestChangeEndsTheWaitOfAnAudit(t *testing.T) {
	inAuditTest(t, func(a *auditTest) {
		r := a.follow(Statement{SQLStatement: statementOf(firstRow)})
		a.write("UPDATE t SET x = x + 1 WHERE id = 2")
		a.isDueWithin(r, DefaultAuditInterval)
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() {
			time.Sleep(time.Hour)
			a.write("UPDATE t SET x = 11 WHERE id = 1")
		})
		if _, err := r.query.Audit(a.t.Context(), starvedRunner{r}); err != nil {
			a.t.Fatal(err)
		}
		if !a.isDueWithin(r, time.Second) || r.query.NeedsOnlyAudit() {
			a.t.Error("the change has not made a run due")
		}
	})
}
