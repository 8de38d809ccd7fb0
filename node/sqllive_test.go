package node_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/livequery"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// An audience is a node with live queries, each of whose statements returns one integer.
type audience struct {
	t    *testing.T
	sql  *node.SQL
	runs atomic.Int64 // the runs of single statements
	// during, if set, is called once, at the end of the next run of a statement.
	during atomic.Pointer[func()]
}

func newAudience(t *testing.T) *audience {
	t.Parallel()
	n := nodetest.Open(t, func(s *nodetest.Settings) { s.SQL.Open, s.AuditInterval = true, time.Millisecond })
	a := &audience{t: t, sql: n.SQL}
	a.write("CREATE TABLE t AS SELECT 0 AS x; CREATE TABLE u AS SELECT 100 AS x; CREATE TABLE texts(sql)")
	return a
}

func (a *audience) write(script string) (offset uint64) {
	x, err := syntax.Script{Text: []byte(script)}.Record(0)
	a.check(err)
	res, err := a.sql.Exec(a.t.Context(), x, &node.Write{})
	a.check(err)
	return res.Offset
}

func (a *audience) check(err error) {
	if a.t.Helper(); err != nil {
		a.t.Error(err)
	}
}

func (a *audience) encode(res *record.SQLResult, _ int) []byte {
	a.runs.Add(1)
	if f := a.during.Swap(nil); f != nil {
		(*f)()
	}
	return fmt.Append(nil, res.Rows[0][0].Int)
}

func (a *audience) open(statements ...livequery.Statement) *node.LiveQuery {
	q := a.sql.Live(statements, livequery.Encoding{Encode: a.encode})
	a.t.Cleanup(q.Close)
	return q
}

func (a *audience) first(q *node.LiveQuery) node.LiveRun {
	run, err := q.Start(nodetest.Timeout(a.t), node.Read{})
	a.check(err)
	return run
}

// follow returns a live query that has had its first results, and resets the count of runs.
func (a *audience) follow(statements ...livequery.Statement) *node.LiveQuery {
	q := a.open(statements...)
	a.first(q)
	a.runs.Store(0)
	return q
}

func (a *audience) next(q *node.LiveQuery) node.LiveRun {
	a.t.Helper()
	ctx := nodetest.Timeout(a.t)
	a.check(q.AwaitChange(ctx))
	run, err := q.Rerun(ctx, time.Minute)
	a.check(err)
	return run
}

func (a *audience) want(run node.LiveRun, offset uint64, results string) {
	a.t.Helper()
	if got := fmt.Sprintf("%s", run.Results); got != results || run.Offset != offset {
		a.t.Errorf("got %s at offset %d, want %s at offset %d", got, run.Offset, results, offset)
	}
}

// wantRuns checks the number of runs since its last call.
func (a *audience) wantRuns(want int64) {
	a.t.Helper()
	if got := a.runs.Swap(0); got != want {
		a.t.Errorf("statements have run %d times, want %d", got, want)
	}
}

// selecting returns a statement, with the given value for :n if it has that parameter.
func selecting(sql string, n int64) (s livequery.Statement) {
	s.SQL = []byte("SELECT " + sql)
	if strings.Contains(sql, ":n") {
		s.Params = record.NewSQLParams(record.SQLValue{Type: record.SQLInteger, Int: n})
	}
	return s
}

// calling is like selecting, but follows the text in the table texts.
func calling(expected string, n int64) livequery.Statement {
	s := selecting(expected, n)
	s.Call = &livequery.Call{
		Lookup: selecting("sql FROM texts", 0).SQLStatement,
		Bind: func(found *record.SQLResult, err error) (record.SQLStatement, error) {
			if err != nil {
				return record.SQLStatement{}, err
			}
			return selecting(string(found.Rows[0][0].Bytes), n).SQLStatement, nil
		},
	}
	return s
}

func TestEqualLiveQueriesRunOnce(t *testing.T) {
	a := newAudience(t)
	var viewers []*node.LiveQuery
	for i := range int64(40) {
		viewers = append(viewers, a.open(selecting("x + :n FROM t", i%2)))
	}
	for x, step := range []func(*node.LiveQuery) node.LiveRun{a.first, a.next, a.next} {
		offset := a.write(fmt.Sprint("UPDATE t SET x = ", x))
		var all sync.WaitGroup
		for i, q := range viewers {
			all.Go(func() { a.want(step(q), offset, fmt.Sprintf("[%d]", x+i%2)) })
		}
		all.Wait()
		a.wantRuns(2)
	}
}

func TestFirstLiveResultIsFresh(t *testing.T) {
	a := newAudience(t)
	early, late := a.open(selecting("x FROM t", 0)), a.open(selecting("x FROM t", 0))
	a.during.Store(new(func() { a.write("UPDATE t SET x = 1") }))
	a.want(a.first(early), 1, "[0]")
	a.want(a.first(late), 2, "[1]")
}

// noticingContext reports when a call begins to wait.
type noticingContext struct {
	context.Context
	waits func()
}

func (c noticingContext) Done() <-chan struct{} {
	c.waits()
	return c.Context.Done()
}

// queue starts q.Rerun, and returns once that call waits for the turn of its group.
func (a *audience) queue(q *node.LiveQuery, done chan<- node.LiveRun) {
	waiting := make(chan struct{})
	ctx := noticingContext{nodetest.Timeout(a.t), sync.OnceFunc(func() { close(waiting) })}
	go func() {
		run, err := q.Rerun(ctx, time.Minute)
		a.check(err)
		done <- run
	}()
	<-waiting
}

// A slow query under steady writes is always outdated when it ends.
func TestOutdatedRunIsSharedWithItsOffset(t *testing.T) {
	a := newAudience(t)
	runner, taker := a.follow(selecting("x FROM t", 0)), a.follow(selecting("x FROM t", 0))
	taken := make(chan node.LiveRun)
	a.during.Store(new(func() {
		a.write("UPDATE t SET x = 2")
		a.queue(taker, taken)
	}))
	a.write("UPDATE t SET x = 1")
	a.want(a.next(runner), 2, "[1]")
	a.want(<-taken, 2, "[1]")
	a.wantRuns(1)
	a.want(a.next(taker), 3, "[2]") // It does not wait for the runner, whose client has stalled.
}

func TestLiveQueryOutlastsItsRunner(t *testing.T) {
	a := newAudience(t)
	list := []livequery.Statement{selecting("x FROM t", 0), selecting("count(*) FROM t, generate_series(1, x)", 0)}
	runner, taker := a.follow(list...), a.follow(list...)
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	taken := make(chan node.LiveRun)
	a.during.Store(new(func() {
		a.queue(taker, taken)
		disconnect()
	}))
	a.write("UPDATE t SET x = 9000")
	if _, err := runner.Rerun(ctx, time.Minute); err == nil {
		t.Error("the run was not canceled")
	}
	a.want(<-taken, 2, "[9000 9000]")
}

func TestDifferentListsShareAStatement(t *testing.T) {
	a := newAudience(t)
	one, both := a.follow(selecting("x FROM t", 0)), a.follow(selecting("x FROM u", 0), selecting("x FROM t", 0))
	a.write("UPDATE t SET x = 1")
	a.want(a.next(one), 2, "[1]")
	a.write("UPDATE u SET x = 101")
	a.want(a.next(both), 3, "[101 1]")
	a.wantRuns(2)

	a.write("UPDATE t SET x = 2")
	a.want(a.next(one), 4, "[2]")
	a.write("UPDATE t SET x = 3")
	a.want(a.next(both), 5, "[ 3]")
}

func TestRandomRunsAndErrorsAreNotShared(t *testing.T) {
	a := newAudience(t)
	s := selecting("iif(x = 1, random(), x) FROM t", 0)
	viewers := []*node.LiveQuery{a.follow(s), a.follow(s), a.follow(s)}
	for _, runs := range []int64{3, 1} {
		a.write("UPDATE t SET x = x + 1")
		for _, q := range viewers {
			a.next(q)
		}
		a.wantRuns(runs)
	}
	a.write("DROP TABLE t")
	if _, err := viewers[0].Rerun(t.Context(), time.Minute); !fault.Is(err, fault.SQLite) {
		t.Errorf("a query of a dropped table has the error %v", err)
	}
	offset := a.write("CREATE TABLE t AS SELECT 7 AS x")
	a.want(a.next(viewers[1]), offset, "[7]")
}

func TestSharedClockNeverGoesBack(t *testing.T) {
	a := newAudience(t)
	list := []livequery.Statement{selecting("CAST(unixepoch('subsec') * 1000 AS INTEGER)", 0), selecting("x FROM t", 0)}
	early, late := a.open(list...), a.open(list...)
	old := string(a.first(early).Results[0])
	a.write("UPDATE t SET x = 1")
	a.next(early) // This takes the interval between two runs.
	seen := string(a.first(late).Results[0])
	if seen <= old {
		t.Errorf("the first result has the time %s, which is not after %s", seen, old)
	}
	a.write("UPDATE t SET x = 2")
	a.next(early)
	if now := a.next(late).Results[0]; now != nil && string(now) < seen {
		t.Errorf("the time has gone back from %s to %s", seen, now)
	}
}

// scanMeter measures a scan as the meter of a token does.
type scanMeter struct {
	node.Meter
	began time.Time
}

func (m *scanMeter) Waited(d time.Duration) { m.began = m.began.Add(d) }

func (m *scanMeter) BeginScan(context.Context) error {
	m.began = time.Now()
	return nil
}

func TestEveryViewerPaysForASharedRun(t *testing.T) {
	a := newAudience(t)
	runner, taker := a.open(selecting("x FROM t", 0)), a.open(selecting("x FROM t", 0))
	var least time.Duration
	prolong := func() {
		began := time.Now()
		a.write("UPDATE u SET x = (SELECT count(*) FROM generate_series(1, 20000))")
		least = time.Since(began)
	}
	a.during.Store(&prolong)
	a.first(runner)
	var meter scanMeter
	_, err := taker.Start(t.Context(), node.Read{Meter: &meter})
	if paid := time.Since(meter.began); err != nil || paid < least {
		t.Errorf("a first run of at least %v has cost %v, with the error %v", least, paid, err)
	}
	a.during.Store(&prolong)
	a.write("UPDATE t SET x = 1")
	a.next(runner)
	if paid := a.next(taker).Took; paid < least {
		t.Errorf("a later run of at least %v has cost %v", least, paid)
	}
	a.wantRuns(2)
}

func TestCallsShareWhileTheirTextAllowsIt(t *testing.T) {
	a := newAudience(t)
	a.write("INSERT INTO texts VALUES ('x FROM t')")
	var viewers []*node.LiveQuery
	for _, user := range []int64{10, 20, 20} {
		viewers = append(viewers, a.follow(calling("x FROM t", user)))
	}
	for _, step := range []struct {
		write, results string
		runs           int64
	}{
		{"UPDATE t SET x = 1", "[1] [1] [1]", 1},
		{"ALTER TABLE t RENAME x TO y; UPDATE texts SET sql = 'y + 1 FROM t'", "[2] [2] [2]", 1},
		{"UPDATE texts SET sql = 'x + :n FROM u'", "[110] [120] [120]", 2},
		{"UPDATE u SET x = 200", "[210] [220] [220]", 2},
		{"UPDATE texts SET sql = 'y FROM t'", "[1] [1] [1]", 1},
		{"UPDATE t SET y = 5", "[5] [5] [5]", 1},
	} {
		offset := a.write(step.write)
		for i, want := range strings.Fields(step.results) {
			a.want(a.next(viewers[i]), offset, want)
		}
		a.wantRuns(step.runs)
	}
}

// TestNobodyPaysForAnAudit audits a slow statement, first alone and then in the run of another statement.
func TestNobodyPaysForAnAudit(t *testing.T) {
	a := newAudience(t)
	const slow = "sum(x + value) FROM t, generate_series(1, 100000) WHERE t.rowid = 1"
	q := a.follow(selecting(slow, 0), selecting("x FROM u", 0))
	a.write("INSERT INTO t VALUES (1)")
	if run := a.next(q); !run.OnlyAudit || run.Audits != 1 || run.Took != 0 {
		t.Errorf("the audit is %+v", run)
	}

	a.write("INSERT INTO t VALUES (2); UPDATE u SET x = 101")
	a.check(q.AwaitChange(t.Context()))
	began := time.Now()
	run, err := q.Rerun(t.Context(), time.Minute)
	a.check(err)
	if run.OnlyAudit || run.Audits != 1 || run.Audited == 0 || run.Took+run.Audited > time.Since(began) {
		t.Errorf("the run is %+v", run)
	}
}

// TestNobodyPaysForTheAuditsOfAFailedAttempt ends a run with an error after an audit, as an attempt ends that exceeds its turn.
func TestNobodyPaysForTheAuditsOfAFailedAttempt(t *testing.T) {
	a := newAudience(t)
	q := a.follow(selecting("x FROM t WHERE rowid = 1", 0), selecting("abs(x) FROM u", 0))
	var least time.Duration
	a.during.Store(new(func() {
		began := time.Now()
		a.write("INSERT INTO texts SELECT count(*) FROM generate_series(1, 20000)")
		least = time.Since(began)
	}))
	a.write("INSERT INTO t VALUES (1); UPDATE u SET x = -9223372036854775808")
	a.check(q.AwaitChange(t.Context()))
	began := time.Now()
	run, err := q.Rerun(t.Context(), time.Minute)
	if err == nil || least == 0 || run.Took+least > time.Since(began) {
		t.Errorf("after an audit of at least %v, the run is %+v, with the error %v", least, run, err)
	}
}
