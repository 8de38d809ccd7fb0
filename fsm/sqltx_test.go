package fsm_test

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// sqlLog applies entries to a node, and keeps them so that other nodes can replay them.
type sqlLog struct {
	t       *testing.T
	f       *fsm.FSM
	now     int64
	format  uint64 // the record format of the requests; zero means the newest
	limits  record.SQLLimits
	luck    byte // selects the secrets of the next entries
	waiters uint64
	entries [][]byte
	results [][][]byte
}

// sqlCall is a request whose result may arrive later.
type sqlCall struct {
	record.Queued
	later  <-chan []byte
	result *record.Result
}

func newSQLLog(t *testing.T) *sqlLog {
	return newSQLLogOf(t, record.FormatVersioned, onDisk(t.TempDir()))
}

// newSQLLogOf returns a log whose requests use the given record format, and creates the table t.
func newSQLLogOf(t *testing.T, format uint64, cfg fsm.Config) *sqlLog {
	l := &sqlLog{t: t, now: storeTime, format: format, f: opened(t, cfg)}
	l.complete(format, sqlExec("CREATE TABLE t(a)"))
	return l
}

func sqlExec(sql string) *record.SQLExec {
	return record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})
}

func sqlStep(id uint64, op record.SQLStepOp, data string) *record.SQLStep {
	step := &record.SQLStep{Transaction: id, Op: op, Data: []byte(data)}
	if op == record.StepExec {
		step.Data = record.Encode(sqlExec(data))
	}
	return step
}

// insertAfter returns a statement that counts to n and then inserts value.
func insertAfter(value, n int) string {
	return fmt.Sprintf("INSERT INTO t SELECT %d FROM (SELECT sum(value) FROM generate_series(0, %d))", value, n)
}

const (
	slowCount  = 60_000
	endlessSQL = "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT i FROM n WHERE i < 0"
)

func (l *sqlLog) call(r record.Record, waitMS int64) *sqlCall {
	l.waiters++
	c := &sqlCall{Queued: record.Queued{
		Waiter: l.waiters, WaitMS: waitMS, Record: record.Encode(&record.Versioned{Format: cmp.Or(l.format, record.FormatVersioned), Record: record.Encode(r), SQLLimits: l.limits}),
	}}
	if step, ok := r.(*record.SQLStep); ok && step.Op == record.StepCommit {
		c.Progress.Done = l.settled(step.Transaction, false)
	}
	c.later, _ = l.f.SQLWaiters().Expect(c.Waiter)
	return c
}

// done returns the result, or nil.
func (c *sqlCall) done() *record.Result {
	select {
	case encoded := <-c.later:
		res, _ := record.DecodeResult(encoded)
		c.result = &res
	default:
	}
	return c.result
}

func (l *sqlLog) apply(records ...interface{ Append([]byte) []byte }) {
	l.t.Helper()
	e, _ := record.DecodeEntry(entry(l.now, records...))
	l.f.Prepare(&e, record.Secret{1, l.luck})
	l.entries = append(l.entries, e.Append(nil))
	results, err := l.f.Apply(uint64(len(l.entries)), 1, l.entries[len(l.entries)-1])
	if err != nil {
		l.t.Fatal(err)
	}
	l.results = append(l.results, results)
	for i, rec := range records {
		if res, err := record.DecodeResult(results[i]); err != nil {
			l.t.Fatal(err)
		} else if c, ok := rec.(*sqlCall); ok && (res.Kind != record.KindQueued || res.Fault != nil) {
			c.result = &res
		}
	}
}

// do applies a request in an entry of its own.
func (l *sqlLog) do(r record.Record) *sqlCall {
	c := l.call(r, 1000)
	l.apply(c)
	return c
}

// advance waits until any slow request has finished in the background, and returns the record that a leader
// would propose next.
func (l *sqlLog) advance() record.Record {
	a := l.f.SQLTransactions().Agenda(l.now, 0)
	for ; a.Slow != nil && a.Slow.Busy; a = l.f.SQLTransactions().Agenda(l.now, 0) {
		<-a.Slow.Changed
	}
	if a.Abort != nil {
		return a.Abort
	}
	if a.Slow != nil {
		a.Advance.Ends = append(a.Advance.Ends, a.SlowEnd)
	}
	return &a.Advance
}

// settled waits for the steps of the transaction with the given id, and returns the value of
// SQLProgress.Done for its commit.
func (l *sqlLog) settled(id uint64, withDrafts bool) record.Optional {
	h := l.f.SQLTransaction(id, nil)
	h.Wait(l.t.Context())
	return h.Done(withDrafts)
}

// list returns the rows of the table t as the transaction with the given id sees them. If id is 0, it
// returns the committed rows.
func (l *sqlLog) list(f *fsm.FSM, id uint64) string {
	l.t.Helper()
	q := &sqlite.Query{SQLStatement: sqlExec("SELECT coalesce(group_concat(a, ' '), '') FROM (SELECT a FROM t ORDER BY rowid)").Statement(0)}
	query := f.SQLTransaction(id, nil).Announced(0)
	if id == 0 {
		r, err := f.SQLQueries().Reader(l.t.Context())
		if err != nil || r.Begin(0) != nil {
			l.t.Fatal("no reader", err)
		}
		defer r.Close()
		query = r.Query
	}
	res, err := query(l.t.Context(), q)
	if err != nil {
		l.t.Fatal(err)
	}
	return string(res.Rows[0][0].Bytes)
}

// answer waits until the given step has run in the background, and returns its answer.
func (l *sqlLog) answer(id uint64, step *record.Result) sqltx.Answer {
	l.t.Helper()
	a, err := l.f.SQLTransaction(id, nil).Result(l.t.Context(), step)
	if err != nil {
		l.t.Fatal(err)
	}
	return a
}

// replay applies the entries after index to another node, which must have the same results.
func (l *sqlLog) replay(f *fsm.FSM, index int) {
	l.t.Helper()
	for ; index < len(l.entries); index++ {
		results, err := f.Apply(uint64(index+1), 1, l.entries[index])
		if err != nil || !reflect.DeepEqual(results, l.results[index]) {
			l.t.Fatalf("entry %d: %v\n got %q\nwant %q", index+1, err, results, l.results[index])
		}
	}
}

// TestSlowSQLRunsBesideApply checks that other writes are applied while a statement runs that would take
// seconds, and that a rollback does not wait for the statement.
func TestSlowSQLRunsBesideApply(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	id := l.do(&record.SQLBegin{TimeoutMS: 1000}).done().Transaction
	l.do(sqlStep(id, record.StepExec, endlessSQL))
	waiting, runaway := l.do(sqlExec(insertAfter(1, 1))), l.do(sqlExec(endlessSQL))
	l.apply(put("a", "1"))
	if !l.f.SQLTransactions().Stats().Busy || l.f.Offset() != 2 || waiting.done() != nil {
		t.Fatalf("offset %d, the waiting write has %+v", l.f.Offset(), waiting.done())
	}
	l.do(sqlStep(id, record.StepRollback, ""))
	l.apply(put("b", "1"))
	if !l.f.SQLTransactions().Stats().Busy || l.f.Offset() != 4 || waiting.done() == nil || runaway.done() != nil {
		t.Fatalf("offset %d, the waiting write has %+v, the runaway one %+v", l.f.Offset(), waiting.done(), runaway.done())
	}
	if res := apply(t, l.f, uint64(len(l.entries)+1), entry(0, sqlExec(insertAfter(2, 1)))); res[0].Fault == nil || res[0].Fault.Code != fault.Overloaded {
		t.Errorf("a record of an older format has %+v", res[0])
	}
}

// TestWaitingBeginIsRepeated checks that the retry of a queued begin shares the queue position and the
// result of the first attempt.
func TestWaitingBeginIsRepeated(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	begin := &record.SQLBegin{TimeoutMS: 1000}
	once := &record.Idempotent{Key: []byte("k"), Record: record.Encode(begin)}
	holder := l.do(begin).done().Transaction
	gone, first, other, retry := l.do(begin), l.do(once), l.do(begin), l.do(once)
	l.apply(&record.SQLAdvance{Withdraw: gone.Waiter})
	l.do(sqlStep(holder, record.StepCommit, ""))
	for _, again := range []*record.Result{retry.done(), l.do(once).done()} {
		if first.done() == nil || again == nil || !again.Replayed || again.Transaction != first.result.Transaction {
			t.Fatalf("first %+v, again %+v", first.result, again)
		}
	}
	if gone.done() == nil || !sqltx.IsWithdrawn(gone.result) || other.done() != nil {
		t.Errorf("out of turn: %+v, %+v", gone.result, other.result)
	}
}

// TestEpochDropsOpenSQL checks that a restored cluster discards the SQL that was still pending at the
// restore point.
func TestEpochDropsOpenSQL(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	l.do(sqlExec(insertAfter(1, slowCount)))
	l.do(sqlExec(insertAfter(2, 1)))
	if err := l.f.StartEpoch(100); err != nil {
		t.Fatal(err)
	}
	l.apply(l.advance())
	l.do(sqlExec(insertAfter(3, 1)))
	if got := l.list(l.f, 0); got != "3" {
		t.Errorf("the rows are %q", got)
	}
}

// TestQuotaIgnoresVirtualTables checks that the internal statements of virtual tables, whose step counts
// depend on caches, do not decide whether a request is slow.
func TestQuotaIgnoresVirtualTables(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	l.do(sqlExec("CREATE VIRTUAL TABLE r USING rtree(id, x0, x1)"))
	if l.do(sqlExec("INSERT INTO r SELECT value, value, value FROM generate_series(1, 5000)")).done() == nil {
		t.Error("the request is slow")
	}
}

// TestWorkOnWholeTablesIsSlow checks that statements which process whole tables always count as slow,
// because their step counts say little about their duration.
func TestWorkOnWholeTablesIsSlow(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	for _, sql := range []string{"CREATE INDEX i ON t(a)", "; /* u */ create unique index u ON t(a)", "DELETE FROM t", "DROP TABLE t"} {
		c := l.do(sqlExec(sql))
		if c.done() != nil {
			t.Errorf("%s ran within apply", sql)
		}
		if l.apply(l.advance()); c.done() == nil || c.result.Fault != nil {
			t.Errorf("%s: %+v", sql, c.result)
		}
	}
}

// TestSearchesAreSlow checks that a request which does a large search in few VM steps runs in the
// background, while a lookup by key runs within apply. Records of older formats keep their original
// behavior.
func TestSearchesAreSlow(t *testing.T) {
	t.Parallel()
	for format := uint64(releasedFormat); format <= record.FormatVersioned; format++ {
		testSearchesAreSlow(t, format)
	}
}

func testSearchesAreSlow(t *testing.T, format uint64) {
	l := newSQLLogOf(t, format, onDisk(t.TempDir()))
	asScript(l, format, `CREATE TABLE long(id INTEGER PRIMARY KEY, body, n);
		INSERT INTO long SELECT value, zeroblob(100000), value FROM generate_series(1, 20);
		CREATE TABLE wide AS SELECT zeroblob(3000) FROM generate_series(1, 200);
		CREATE TABLE many AS SELECT value a FROM generate_series(1, 15000);
		CREATE VIRTUAL TABLE external USING fts5(a, content=t);
		CREATE VIRTUAL TABLE f USING fts5(a); CREATE VIRTUAL TABLE r USING rtree(id, x0, x1)`)
	const often = "INSERT INTO t SELECT (%s) FROM generate_series(1, 60)"
	for sql, slow := range map[string]bool{
		fmt.Sprintf(often, "SELECT id FROM long WHERE n + 0 = -value"): true,
		fmt.Sprintf(often, "SELECT count(*) + value FROM wide"):        true,
		"INSERT INTO t SELECT rowid FROM f('a*')":                      true,
		"INSERT INTO t SELECT id FROM r WHERE x0 > 1":                  true,
		"INSERT INTO t SELECT count(*) FROM pragma_foreign_key_check":  true,
		"INSERT INTO f(f) VALUES('RE' || 'BUILD')":                     true,
		"REINDEX": true,

		"UPDATE many SET a = 0 WHERE a < 0":                    true,
		"INSERT INTO t SELECT a FROM external WHERE rowid = 1": true,
		`WITH RECURSIVE doubled(s, n) AS (SELECT 'x', 0 UNION ALL SELECT iif(n < 16, s || s, s), n + 1 FROM doubled LIMIT 99)
			INSERT INTO t SELECT count(*) FROM doubled`: true,

		"INSERT INTO t SELECT max(a || 'x') FROM many": false,
		"INSERT INTO external VALUES('some words')":    false,

		"UPDATE long SET n = n + 1 WHERE id = 1":           false,
		"INSERT INTO t SELECT count(*) FROM long":          false,
		"INSERT INTO f VALUES('some words')":               false,
		"DELETE FROM f WHERE rowid = 1":                    false,
		"INSERT INTO f(f, rowid, a) VALUES('delete',9,'')": false,
		"DELETE FROM r WHERE id = 1":                       false,
	} {
		before := len(l.entries)
		l.complete(format, sqlExec(sql))
		if got := len(l.entries) > before+1; got != (slow && format != releasedFormat) {
			t.Errorf("%s, format %d: slow is %t", sql, format, got)
		}
	}
}

// TestDeleteByFilterWithSlowSQL runs a transaction that contains both a delete by filter and slow SQL. It
// must delete the items that match when the SQL has finished, not the items that matched when the
// transaction arrived.
func TestDeleteByFilterWithSlowSQL(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	l.apply(put("doc:c:1", `{"n":1}`), put("doc:c:2", `{"n":1}`), put("doc:c:3", `{"n":2}`), put("doc:c:4", `{"n":2}`))
	tx := record.Tx{Operations: [][]byte{items{}.deleteMatching(`{"n":1}`, true), record.Encode(sqlExec(insertAfter(1, slowCount)))}}
	before := listing(l.f)
	c := l.do(&tx)
	if c.done() != nil || listing(l.f) != before {
		t.Fatalf("before its SQL has run, the transaction has %+v, and leaves %s", c.result, listing(l.f))
	}
	l.apply(put("doc:c:2", `{"n":2}`), put("doc:c:3", `{"n":1}`))
	l.apply(l.advance())
	if c.done() == nil || c.result.Fault != nil || c.result.Batch[0].Count != 2 || l.list(l.f, 0) != "1" {
		t.Fatalf("the transaction has %+v", c.result)
	}
	l.f.View(func(v *fsm.View) {
		var left []string
		for item := range v.State.All("") {
			left = append(left, item.Key())
		}
		if !slices.Equal(left, []string{"doc:c:2", "doc:c:4"}) || v.Docs.Len() != 2 {
			t.Errorf("%q are left, %d indexed", left, v.Docs.Len())
		}
	})
	l.replay(opened(t, inMemory()), 0)
}

// TestCommitDoesNotWaitForAStep checks that a commit is refused if the proposing node has not run all
// steps, because waiting for them would block apply. The refusal must not be stored under the commit's
// idempotency key.
func TestCommitDoesNotWaitForAStep(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	id := l.do(&record.SQLBegin{TimeoutMS: 1000}).done().Transaction
	l.do(sqlStep(id, record.StepExec, "INSERT INTO t VALUES(1)"))
	first := l.settled(id, false).Value
	l.do(sqlStep(id, record.StepExec, "INSERT INTO t VALUES(2)"))
	commit := func(done uint64) *record.Result {
		c := l.call(&record.Idempotent{Key: []byte("k"), Record: record.Encode(sqlStep(id, record.StepCommit, ""))}, 1000)
		c.Progress.Done = record.Some(done)
		l.apply(c)
		return c.done()
	}
	foreign := l.call(&record.SQLStep{Transaction: id, Owner: []byte("bob"), Op: record.StepCommit}, 1000)
	foreign.Progress.Done = record.Some(0)
	l.apply(foreign)
	if res := foreign.done(); !fault.Is(res.Fault, fault.TransactionEnded) {
		t.Errorf("of another owner: %+v", res)
	}
	if res := commit(first); !sqltx.IsUnsettled(res) || l.list(l.f, 0) != "" {
		t.Errorf("after one of two steps: %+v", res)
	}
	if res := commit(l.settled(id, false).Value); res.Fault != nil || l.list(l.f, 0) != "1 2" {
		t.Errorf("after both: %+v", res)
	}
	if res := commit(0); res.Fault != nil || !res.Replayed {
		t.Errorf("again: %+v", res)
	}
}

// TestLaneTimeIsReported checks that the time which SQL spends running in the background is charged to the
// record that ends the slow request or the transaction.
func TestLaneTimeIsReported(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	var reported time.Duration
	watched := func(r record.Record) *sqlCall {
		c := l.call(r, 1000)
		t.Cleanup(l.f.Meters().Watch(c.Record, func(_ int64, took time.Duration) { reported = took }))
		return c
	}
	check := func(took time.Duration, end interface{ Append([]byte) []byte }) {
		t.Helper()
		if l.apply(end); reported < took {
			t.Errorf("%T: %v are reported, and the lane took %v", end, reported, took)
		}
	}
	slow := insertAfter(1, 10*slowCount)
	l.apply(watched(sqlExec(slow)))
	progress := func() *sqlite.Progress { return l.f.SQLTransactions().Agenda(l.now, 0).Slow }
	for p := progress(); p.Busy; p = progress() {
		<-p.Changed
	}
	check(progress().Took, l.advance())

	id := l.do(&record.SQLBegin{TimeoutMS: 1000}).done().Transaction
	l.do(sqlStep(id, record.StepExec, slow))
	p, ok := l.f.SQLTransaction(id, nil).Wait(t.Context())
	if !ok {
		t.Fatal("the transaction has ended")
	}
	check(p.Took, watched(sqlStep(id, record.StepRollback, "")))
}
