package fsm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
)

// viewFormats has a record format for each way in which views forget their columns.
var viewFormats = []uint64{record.FormatUnusedViews - 1, record.FormatVersioned}

// strictMeter returns the settings of a node that counts each SQL step a thousand times. On such a node, a
// statement that counts to slowCount exceeds the step limit.
func strictMeter() fsm.Config {
	cfg := inMemory()
	cfg.SQL.MeterScale = func() float64 { return 1000 }
	return cfg
}

// wantRows replays the entries after index on follower, and checks the rows on both nodes. It first appends
// a no-op entry, whose record.Stamp makes the follower compare its final results with the leader's.
func (l *sqlLog) wantRows(follower *fsm.FSM, index int, want string) {
	l.t.Helper()
	l.apply(record.Noop{})
	l.replay(follower, index)
	if leader, other := l.list(l.f, 0), l.list(follower, 0); leader != want || other != want {
		l.t.Errorf("the leader has the rows %q and the follower %q, want %q", leader, other, want)
	}
}

// TestWarmAndColdNodesAgree checks that two nodes get the same results if only one of them has a statement
// in its cache. The cached statement appears more expensive, because its VM registers still hold the length
// of a large earlier parameter.
func TestWarmAndColdNodesAgree(t *testing.T) {
	t.Parallel()
	update := func(body string, slug int64) *record.SQLExec {
		return exec("UPDATE pages SET body=? WHERE slug=?", record.SQLValue{Type: record.SQLText, Bytes: []byte(body)}, record.SQLValue{Type: record.SQLInteger, Int: slug})
	}
	for _, coldLeads := range []bool{true, false} {
		l := newSQLLog(t)
		asScript(l, l.format, "CREATE TABLE pages(slug, body); INSERT INTO pages SELECT value, '' FROM generate_series(1, 2000)")
		l.complete(l.format, update(strings.Repeat("x", 10_000), 1999))
		follower, at := opened(t, inMemory()), len(l.entries)
		restore(t, follower, snapshot(t, l.f))
		if coldLeads {
			l.f, follower = follower, l.f
		}
		l.complete(l.format, update("short", 2000))
		l.complete(l.format, sqlExec("INSERT INTO t VALUES(1)"))
		l.wantRows(follower, at, "1")
	}
}

func TestQueryDoesNotFixTheColumnsOfAView(t *testing.T) {
	t.Parallel()
	const fill = "; INSERT INTO s(a, b) VALUES(1, 2)"
	for name, c := range map[string]struct{ view, change string }{
		"replaced table": {"CREATE TEMP VIEW v AS SELECT * FROM s", "DROP TABLE s; CREATE TABLE s(b, a)" + fill},
		"hidden table":   {"CREATE TEMP VIEW v AS SELECT * FROM s", "CREATE TEMP TABLE s(b, a)" + fill},
		"hidden module":  {"CREATE VIEW v AS SELECT * FROM json_each", "CREATE TABLE json_each(b, a); INSERT INTO json_each VALUES(2, 1)"},
	} {
		for _, format := range viewFormats {
			t.Run(fmt.Sprint(name, " in format ", format), func(t *testing.T) {
				l := newSQLLogOf(t, format, onDisk(t.TempDir()))
				id := l.do(&record.SQLBegin{TimeoutMS: 1000}).done().Transaction
				exec := func(script string) {
					l.do(&record.SQLStep{Transaction: id, Data: record.Encode(sqlScript(t, script, true))})
				}
				exec("CREATE TABLE s(a, b);" + c.view)
				query := l.f.SQLTransaction(id, nil).Announced(0)
				if _, err := query(t.Context(), &sqlite.Query{SQLStatement: sqlExec("SELECT * FROM v").Statement(0)}); err != nil {
					t.Fatal(err)
				}
				exec(c.change + "; INSERT INTO t SELECT a FROM v")
				l.do(sqlStep(id, record.StepCommit, ""))
				l.wantRows(opened(t, inMemory()), 0, "1")
			})
		}
	}
}

func TestFollowerExceedsWhatTheLogCompletes(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	asScript(l, l.format, insertAfter(1, 15_000))
	asScript(l, l.format, insertAfter(2, slowCount))
	inOpenTransaction(l, l.format, insertAfter(3, slowCount))
	l.wantRows(opened(t, strictMeter()), 0, "1 2 3")
}

func TestLeaderAbortsWhatAFollowerFinishes(t *testing.T) {
	t.Parallel()
	l := newSQLLogOf(t, record.FormatVersioned, strictMeter())
	dir := t.TempDir()
	follower := open(t, onDisk(dir))
	l.replay(follower, 0)
	before, at := snapshot(t, follower), len(l.entries)

	tx := record.Tx{Operations: [][]byte{
		record.Encode(sqlExec(insertAfter(1, 1))), record.Encode(put("k", "1")), record.Encode(sqlExec(insertAfter(2, slowCount))),
	}}
	keyed := &record.Idempotent{Key: []byte("k"), Record: record.Encode(&tx)}
	for attempt := range 2 {
		res := l.complete(l.format, keyed)
		if sqliteCode(res) != "SQLITE_INTERRUPT" || res.Fault.Operation != 2 || res.Replayed != (attempt > 0) {
			t.Fatalf("attempt %d: %+v", attempt, res)
		}
	}
	asScript(l, l.format, insertAfter(3, 1))
	l.wantRows(follower, at, "3")

	closeFSM(t, follower)
	// After this restart, the follower's database file already contains the entries that are replayed
	// below.
	follower = opened(t, onDisk(dir))
	restore(t, follower, before)
	l.wantRows(follower, at, "3")
}

// TestCommitNeedsANodeThatKeptTheLimits checks that a commit is refused unless the proposing node has run
// all statements within the limits. Otherwise a commit could make all nodes run an endless statement.
func TestCommitNeedsANodeThatKeptTheLimits(t *testing.T) {
	t.Parallel()
	l := newSQLLogOf(t, record.FormatVersioned, strictMeter())
	id := l.do(&record.SQLBegin{TimeoutMS: 1600}).done().Transaction
	d := &drafting{sqlLog: l, id: id, after: sqltx.Start(id)}
	d.draft(record.StepExec, "INSERT INTO t VALUES(1)")
	afterDraft := l.settled(id, true)
	if a := l.answer(id, l.do(sqlStep(id, record.StepExec, endlessSQL)).done()); !a.Exceeded {
		t.Fatalf("the endless statement has %+v", a)
	}
	for _, done := range []record.Optional{l.settled(id, false), afterDraft, {}} {
		c := l.call(sqlStep(id, record.StepCommit, ""), 1000)
		c.Progress.Done = done
		if l.apply(c); !sqltx.IsUnsettled(c.done()) {
			t.Errorf("with %+v, the commit has %+v", done, c.result)
		}
	}
}

// TestSurpriseEndsTheSchedule checks that the leader's measurements are discarded when a request has a
// different outcome than in the leader's trial run. The test sends a transaction, followed by an INSERT that
// is quick only if the transaction succeeds. The transaction succeeds in the trial run but is refused in
// apply, so the INSERT must wait for a later entry.
func TestSurpriseEndsTheSchedule(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	absent := record.Encode(&record.StateCheck{Key: []byte("k")})
	first := l.call(&record.Tx{Operations: [][]byte{record.Encode(sqlExec("INSERT INTO t VALUES(1)")), absent}}, 0)
	second := l.call(sqlExec(fmt.Sprintf(
		"INSERT INTO t SELECT count(*) FROM generate_series(1, coalesce((SELECT a FROM t), %d))", 2*slowCount)), 0)
	l.apply(put("k", "1"), first, second)
	if first.done().Fault == nil || second.done() != nil {
		t.Fatalf("the results are %+v and %+v", first.result, second.result)
	}
	l.apply(l.advance())
	l.apply(l.advance())
	l.wantRows(opened(t, inMemory()), 0, fmt.Sprint(2*slowCount))
}

func TestCompetingTransactionsShareAnEntry(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	var calls []interface{ Append([]byte) []byte }
	for i := range 6 {
		claim := &record.StatePut{Key: []byte{byte('a' + i/2)}, Value: []byte("1"), IfRevision: record.Some(0)}
		calls = append(calls, l.call(&record.Tx{Operations: [][]byte{record.Encode(sqlExec(insertAfter(i, 1))), record.Encode(claim)}}, 0))
	}
	l.apply(calls...)
	if waiting := l.f.SQLTransactions().Stats().Waiting; waiting != 0 {
		t.Errorf("%d requests wait for another entry", waiting)
	}
	l.wantRows(opened(t, inMemory()), 0, "0 2 4")
}

// TestRehearsalHasTheRandomNumbersOfApply checks that a statement gets the same random numbers in apply as
// in the leader's trial run. It sends statements that fail for half of all random numbers. Apply postpones
// the remaining statements as soon as one outcome differs from the trial run, so the test checks that no
// statement is left waiting.
func TestRehearsalHasTheRandomNumbersOfApply(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	var calls []interface{ Append([]byte) []byte }
	for range 40 {
		calls = append(calls, l.call(sqlExec("INSERT INTO t VALUES(abs(random() << 63))"), 0))
	}
	l.apply(calls...)
	if rows := strings.Fields(l.list(l.f, 0)); l.f.SQLTransactions().Stats().Waiting != 0 || len(rows)%40 == 0 {
		t.Errorf("%d of 40 rows are stored; %+v", len(rows), l.f.SQLTransactions().Stats())
	}
}

func TestOverdueRehearsalMovesToTheLane(t *testing.T) {
	t.Parallel()
	cfg := inMemory()
	cfg.SQL.RehearsalTime = time.Nanosecond
	l := newSQLLogOf(t, record.FormatVersioned, cfg)
	if c := l.do(sqlExec("INSERT INTO t VALUES(1)")); c.done() != nil {
		t.Fatalf("the request has run in apply: %+v", c.result)
	}
	l.apply(l.advance())
	l.wantRows(opened(t, inMemory()), 0, "1")
}

func TestDraftsOutlastAnUpgrade(t *testing.T) {
	t.Parallel()
	l := newSQLLogOf(t, record.FormatDrafts, inMemory())
	id := l.do(&record.SQLBegin{TimeoutMS: 1600}).done().Transaction
	d := &drafting{sqlLog: l, id: id, after: sqltx.Start(id)}
	d.draft(record.StepExec, "INSERT INTO t VALUES(1)")
	l.format = record.FormatVersioned
	if res := d.send(record.StepCommit, "", d.handle().Drafts()...); res.Fault != nil {
		t.Fatal(res.Fault)
	}
	l.wantRows(opened(t, inMemory()), 0, "1")
}

// TestFullTextRevealsNothingOfItsConnection stores values that FTS5 normally derives from the state of its
// connection, and checks that a node with a new connection stores the same values.
func TestFullTextRevealsNothingOfItsConnection(t *testing.T) {
	t.Parallel()
	for _, query := range []string{"f FROM f", "f FROM f('*id')", "f FROM f('*reads')", "hex(fts5_locale('en', 'x'))"} {
		l := newSQLLog(t)
		asScript(l, l.format, "CREATE VIRTUAL TABLE f USING fts5(b); INSERT INTO f VALUES('x y')")
		asScript(l, l.format, "SELECT * FROM f('x')")
		cold, at := opened(t, inMemory()), len(l.entries)
		restore(t, cold, snapshot(t, l.f))
		if code := asScript(l, l.format, "INSERT INTO t SELECT "+query); code != "" {
			t.Fatalf("%s is refused with %s", query, code)
		}
		l.wantRows(cold, at, l.list(l.f, 0))
	}
}

func TestViewWithTheNameOfAShadowTable(t *testing.T) {
	t.Parallel()
	for _, format := range viewFormats {
		l := newSQLLogOf(t, format, onDisk(t.TempDir()))
		if code := asScript(l, l.format, `CREATE VIRTUAL TABLE x USING fts5(a, content='docs_content');
		CREATE VIEW docs_content AS SELECT rowid, a FROM t; ALTER TABLE x RENAME TO docs; CREATE TABLE z(a)`); code != "" {
			t.Errorf("the script is refused with %s", code)
		}
	}
}

func TestSchemaChangeEndsTheSchedule(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	create, insert := l.call(sqlExec("CREATE TABLE u(a)"), 0), l.call(sqlExec("INSERT INTO t VALUES(1)"), 0)
	if l.apply(create, insert); create.done() == nil || insert.done() != nil {
		t.Errorf("the results are %+v and %+v", create.result, insert.result)
	}
}

// TestCompilingCountsAlsoWhenCached checks that a script which is expensive to compile counts as slow, even
// if the leader has its statements cached. Each DELETE in the script takes few steps to run, but compiles
// the triggers of 50 tables.
func TestCompilingCountsAlsoWhenCached(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	var schema, deletes strings.Builder
	for i := range 50 {
		fmt.Fprintf(&schema, `CREATE TABLE c%[1]d(u REFERENCES users ON DELETE CASCADE);
			CREATE TRIGGER g%[1]d AFTER DELETE ON c%[1]d BEGIN INSERT INTO t VALUES(old.u); END;`, i)
		fmt.Fprintf(&deletes, "DELETE FROM users WHERE id = %d;", i)
	}
	asScript(l, l.format, "CREATE TABLE users(id INTEGER PRIMARY KEY);"+schema.String())
	for _, cache := range []string{"cold", "warm"} {
		if c := l.do(sqlScript(t, deletes.String(), false)); c.done() != nil {
			t.Errorf("with a %s cache, the script has run in apply", cache)
		}
		l.apply(l.advance())
	}
}

// TestCommitNeedsAMeasuredCheckOfAllTables checks that apply never waits for a check of foreign keys that may read tables.
func TestCommitNeedsAMeasuredCheckOfAllTables(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		format    uint64
		table     string
		unsettled bool
	}{{record.FormatChangedKeys - 1, "t", true}, {record.FormatVersioned, "child", true}, {record.FormatVersioned, "t", false}} {
		l := newSQLLogOf(t, c.format, onDisk(t.TempDir()))
		asScript(l, c.format, "CREATE TABLE child(id INTEGER PRIMARY KEY REFERENCES child)")
		id := l.do(&record.SQLBegin{TimeoutMS: 1000}).done().Transaction
		script := sqlScript(t, "PRAGMA foreign_keys=OFF; INSERT INTO "+c.table+" VALUES(1)", true)
		l.do(&record.SQLStep{Transaction: id, Data: record.Encode(script)})
		if res := l.do(sqlStep(id, record.StepCommit, "")).done(); sqltx.IsUnsettled(res) != c.unsettled {
			t.Errorf("%+v: without the check, the commit has %+v", c, res)
		}
	}
}
