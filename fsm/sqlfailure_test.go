package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// releasedFormat is the record format of version 0.3.0.
const releasedFormat = 7

func sqlScript(t *testing.T, text string, open bool) *record.SQLExec {
	t.Helper()
	statements, err := syntax.Split(text)
	x := record.NewSQLScript(statements...)
	if err == nil {
		err = syntax.Plan(x, open)
	}
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// complete applies r with the given record format, and returns its final result. If the SQL of r runs in the
// background, it also applies the later entry that delivers the result.
func (l *sqlLog) complete(format uint64, r record.Record) *record.Result {
	l.t.Helper()
	c := l.call(r, 1000)
	c.Record = record.Encode(&record.Versioned{Format: format, Record: record.Encode(r)})
	if format < record.FormatDrafts {
		c.Progress = record.SQLProgress{}
	}
	l.apply(c)
	// The result can take two more entries. The very first SQL request of a log needs one more entry to
	// be scheduled by the leader, and a request that runs in the background needs one to complete.
	for i := 0; i < 2 && c.done() == nil; i++ {
		l.apply(l.advance())
	}
	if c.done() == nil {
		l.t.Fatal("no result")
	}
	return c.result
}

// A sqlWay is one way of sending a script. It returns the SQLite error code, or "" on success.
type sqlWay func(l *sqlLog, format uint64, script string) (code string)

func sqliteCode(res *record.Result) string {
	if res.Fault == nil {
		return ""
	}
	return res.Fault.SQLiteCode
}

func asScript(l *sqlLog, format uint64, script string) string {
	return sqliteCode(l.complete(format, sqlScript(l.t, script, false)))
}

func asSlowScript(l *sqlLog, format uint64, script string) string {
	return asScript(l, format, fmt.Sprintf("SELECT sum(value) FROM generate_series(0, %d); %s", slowCount, script))
}

func inOpenTransaction(l *sqlLog, format uint64, script string) string {
	id := l.complete(format, &record.SQLBegin{TimeoutMS: 1000}).Transaction
	l.complete(format, sqlStep(id, record.StepSavepoint, "a"))
	step := l.complete(format, &record.SQLStep{Transaction: id, Data: record.Encode(sqlScript(l.t, script, true))})
	l.complete(format, sqlStep(id, record.StepRelease, "a"))
	res := l.answer(id, step).Result
	if l.answer(id, step).Exceeded {
		l.complete(format, sqlStep(id, record.StepRollback, ""))
	}
	if p, _ := l.f.SQLTransaction(id, nil).Wait(l.t.Context()); p.Unchecked && format >= record.FormatScheduled {
		l.complete(format, sqlStep(id, record.StepCheck, ""))
	}
	if commit := l.complete(format, sqlStep(id, record.StepCommit, "")); res.Fault == nil {
		return sqliteCode(commit)
	}
	return sqliteCode(&res)
}

// inTx sends script, which must not contain pragmas, as part of a record.Tx.
func inTx(l *sqlLog, format uint64, script string) string {
	tx := &record.Tx{Operations: [][]byte{record.Encode(put("k", "1"))}}
	for _, s := range sqlScript(l.t, script, false).All {
		tx.Operations = append(tx.Operations, record.Encode(sqlExec(string(s.SQL))))
	}
	return sqliteCode(l.complete(format, tx))
}

const deferredChild = `CREATE TABLE p(id INTEGER PRIMARY KEY);
	CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)`

// harmfulScripts either make one of the store's internal statements fail, or cause an SQLite error code
// that could also indicate a hardware failure.
var harmfulScripts = []struct{ name, schema, script, code string }{
	{
		"interrupt with an open R*Tree", "CREATE VIRTUAL TABLE r USING rtree(id, a, b)",
		"INSERT INTO r VALUES(2, 0, 1); SELECT length(hex(zeroblob(900000)))", "",
	},
	{
		"negative count of violations", deferredChild,
		`PRAGMA foreign_keys=OFF; INSERT INTO c VALUES(1); PRAGMA foreign_keys=ON;
		INSERT INTO c VALUES(1); INSERT INTO p VALUES(1)`, "",
	},
	{
		"negative count that hides a violation", deferredChild,
		`PRAGMA foreign_keys=OFF; INSERT INTO c VALUES(1); PRAGMA foreign_keys=ON;
		INSERT INTO c VALUES(1), (2); INSERT INTO p VALUES(1)`, "SQLITE_CONSTRAINT_FOREIGNKEY",
	},
	{
		"foreign key to a column of the replay log", "",
		"CREATE TABLE c(x REFERENCES _kissvdb(chain) DEFERRABLE INITIALLY DEFERRED)", "",
	},
	{
		"foreign key to a missing column of the replay log", "CREATE TABLE c(a)",
		"ALTER TABLE c ADD COLUMN x REFERENCES _KISSVDB(none) ON DELETE CASCADE", "",
	},
	{
		"replay log as the content of an index", "CREATE VIRTUAL TABLE f USING fts5(results, content=_kissvdb)",
		"INSERT INTO f(f) VALUES('rebuild')", "SQLITE_AUTH",
	},
	{
		"pragma as the content of an index", "CREATE VIRTUAL TABLE f USING fts5(page_count, content=pragma_page_count)",
		"INSERT INTO f(f) VALUES('rebuild')", "SQLITE_ERROR",
	},
	{
		shadowKeyCase,
		"CREATE VIRTUAL TABLE f USING fts5(a); CREATE TABLE c(x REFERENCES f_idx(pgno) DEFERRABLE INITIALLY DEFERRED)",
		"INSERT INTO f VALUES('a'); INSERT INTO f(f) VALUES('optimize'); DROP TABLE c", "SQLITE_CORRUPT_VTAB",
	},
	{
		"malformed index in the commit",
		`CREATE TABLE d(a); CREATE VIRTUAL TABLE f USING fts5(a, content=d); INSERT INTO f(rowid, a) VALUES(1, 'a');
		INSERT INTO f(f, rank) VALUES('secure-delete', 1); CREATE TABLE g(j, v AS (json(j)))`,
		"INSERT INTO f(f, rowid, a) VALUES('delete', 1, 'a b c')", "SQLITE_CORRUPT_VTAB",
	},
	{"empty name", `CREATE TABLE ""("" PRIMARY KEY)`, `INSERT INTO "" VALUES(1); UPDATE "" SET "" = 2`, ""},
	{"no row numbers", "CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT)",
		"INSERT INTO a VALUES(9223372036854775807); INSERT INTO a VALUES(NULL)", "SQLITE_FULL"},
}

// shadowKeyCase names the harmful script whose result code changes with record.FormatFirstUse.
const shadowKeyCase = "foreign key to a shadow table"

// TestHarmfulSQLIsAResult checks that no harmful script stops the node, however it is sent. A node that
// replays the whole log, with or without its database file, must keep running too.
func TestHarmfulSQLIsAResult(t *testing.T) {
	t.Parallel()
	ways := map[string]sqlWay{"script": asScript, "slow": asSlowScript, "open": inOpenTransaction, "tx": inTx}
	for _, c := range harmfulScripts {
		for name, send := range ways {
			if name == "tx" && strings.Contains(c.script, "PRAGMA") {
				continue
			}
			t.Run(c.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				for _, format := range []uint64{releasedFormat, record.FormatVersioned} {
					withRestart(t, func(l *sqlLog) {
						if code := asScript(l, format, "CREATE TABLE t(a);"+c.schema); code != "" {
							t.Fatalf("the schema is refused with %s", code)
						}
						want := c.code
						if c.name == shadowKeyCase && format >= record.FormatFirstUse {
							want = "SQLITE_ERROR"
						}
						if code := send(l, format, c.script); code != want {
							t.Errorf("format %d: got %q, want %q", format, code, want)
						}
					})
				}
			})
		}
	}
}

// withRestart calls fill, and checks that the node still accepts writes and reaches the same state after a
// restart.
func withRestart(t *testing.T, fill func(*sqlLog)) {
	t.Helper()
	dir := t.TempDir()
	l := &sqlLog{t: t, now: storeTime, f: open(t, onDisk(dir))}
	t.Cleanup(func() { closeFSM(t, l.f) })
	fill(l)
	if code := asScript(l, record.FormatVersioned, "INSERT INTO t VALUES('last')"); code != "" {
		t.Errorf("the next write is refused with %s", code)
	}
	index := uint64(len(l.entries) + 1)
	want := storedChecksum(t, l.f, index)
	stream(t, l.f)
	closeFSM(t, l.f)
	l.f = open(t, onDisk(dir))
	l.replay(l.f, 0)
	if got := storedChecksum(t, l.f, index); got != want {
		t.Errorf("after a restart the checksum is %v, not %v", got, want)
	}
}

func storedChecksum(t *testing.T, f *fsm.FSM, index uint64) fsm.Checksum {
	t.Helper()
	apply(t, f, index, entry(0, record.Checksum{Version: record.ChecksumStoredColumns}))
	sum, err := f.NextChecksum(t.Context(), index-1)
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

// TestLongScriptIsRefused checks that the error of a script identifies the failed statement, even if the
// statement's index exceeds record.MaxBatch.
func TestLongScriptIsRefused(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	x := sqlScript(t, "CREATE UNIQUE INDEX u ON t(a); INSERT INTO t VALUES(1)", false)
	last := x.Statement(1)
	for range record.MaxBatch {
		x.Add(record.SQLStatement{Action: record.SQLSkip})
	}
	x.Add(last)
	if f := l.complete(releasedFormat, x).Fault; f == nil || f.Operation != record.MaxBatch+2 {
		t.Errorf("got %+v", f)
	}
}

// TestFullTextIndexIsFull checks that the record which exceeds FTS5's limit on index segments is refused.
func TestFullTextIndexIsFull(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	asScript(l, record.FormatVersioned, `CREATE VIRTUAL TABLE f USING fts5(a);
		INSERT INTO f(f, rank) VALUES('automerge', 0); INSERT INTO f(f, rank) VALUES('crisismerge', 2000)`)
	// FTS5 flushes a new segment whenever a row id is lower than the previous row id.
	asScript(l, record.FormatVersioned, "INSERT INTO f(rowid, a) SELECT -value, 'a' FROM generate_series(1, 3990)")
	for range 20 {
		if f := l.complete(record.FormatVersioned, sqlExec("INSERT INTO f VALUES('a')")).Fault; f != nil {
			if !strings.Contains(f.Message, "crisismerge") {
				t.Errorf("got %v", f)
			}
			l.complete(record.FormatVersioned, sqlExec("INSERT INTO t VALUES(1)"))
			return
		}
	}
	t.Error("the index is never full")
}

// TestChecksumOfAnySchema checks that the checksum evaluates no expressions of the schema, and covers even
// the last stored column of a table.
func TestChecksumOfAnySchema(t *testing.T) {
	t.Parallel()
	var wide strings.Builder
	for i := range 1999 {
		fmt.Fprintf(&wide, "c%d, ", i)
	}
	for _, schema := range []string{
		`CREATE TABLE x(j, z); INSERT INTO x VALUES('no JSON', 0), ('{}', 0);
		ALTER TABLE x ADD v AS (json_extract(j, '$.a'))`,
		"CREATE TABLE x(" + wide.String() + "z); INSERT INTO x(z) VALUES(0)",
		"CREATE TABLE x(rowid, _rowid_, oid, z); CREATE INDEX i ON x(z); INSERT INTO x(z) VALUES(0)",
		`CREATE TABLE x("" PRIMARY KEY DEFAULT 2, z) WITHOUT ROWID; INSERT INTO x VALUES(1, 0); CREATE TABLE ""(a)`,
		`CREATE TABLE x(z); INSERT INTO x VALUES(0); CREATE TABLE pragma_user_version(a);
		CREATE TABLE pragma_table_xinfo(a); CREATE VIEW pragma_table_list AS SELECT * FROM gone`,
		"CREATE TABLE x([" + strings.Repeat(`"`, 1100_000) + "], z); INSERT INTO x(z) VALUES(0)",
	} {
		l := newSQLLog(t)
		if code := asScript(l, record.FormatVersioned, schema); code != "" {
			t.Fatalf("%.80s: %s", schema, code)
		}
		// Insert a different value on each replica. The events are identical, so the checksums differ only
		// if they cover the stored value.
		other := opened(t, inMemory())
		l.replay(other, 0)
		index := uint64(len(l.entries))
		apply(t, l.f, index+1, entry(l.now, sqlExec("INSERT INTO x(z) VALUES(1)")))
		apply(t, other, index+1, entry(l.now, sqlExec("INSERT INTO x(z) VALUES(2)")))
		if storedChecksum(t, l.f, index+2) == storedChecksum(t, other, index+2) {
			t.Errorf("%.80s: the value is not hashed", schema)
		}
	}
}

// TestSchemaTooLargeForQueries checks that checksums, snapshots, transactions and DROP still work when the
// schema exceeds the memory limit of a query.
func TestSchemaTooLargeForQueries(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("loads a schema of 80 MB several times")
	}
	l := newSQLLog(t)
	l.do(&record.SQLBegin{Mode: record.SQLReadOnly, TimeoutMS: 1000})
	var views strings.Builder
	for i := range 10 {
		fmt.Fprintf(&views, "CREATE VIEW v%d AS SELECT 1 IN (%sa) FROM t;", i, strings.Repeat("a,", 120_000))
	}
	asScript(l, record.FormatVersioned, views.String())
	r, err := l.f.SQLQueries().Reader(t.Context())
	if err == nil {
		defer r.Close()
		err = r.Begin(0)
	}
	if err == nil || !strings.Contains(err.Error(), "drop large views") {
		t.Errorf("a query begins with %v", err)
	}
	if err := l.f.SQLQueries().Validate(t.Context(), sqlExec("DROP VIEW v0"), sqlite.Allowed{}); err != nil {
		t.Errorf("DROP is refused: %v", err)
	}
	storedChecksum(t, l.f, uint64(len(l.entries)+1))
	snapshot(t, l.f)
}

// TestNamesAreLimited checks that a short request cannot use long names to make a result or an event too
// large to store.
func TestNamesAreLimited(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	asScript(l, record.FormatVersioned, "CREATE TABLE x("+strings.Repeat("a", 900_000)+")")
	if code := asScript(l, record.FormatVersioned, strings.Repeat("SELECT * FROM x;", 1000)); code != "SQLITE_TOOBIG" {
		t.Errorf("got %q", code)
	}
}

// TestShadowTablesAreProtectedOnEveryConnection checks that shadow tables are read-only even on a
// connection that was opened after they were created.
func TestShadowTablesAreProtectedOnEveryConnection(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	asScript(l, record.FormatVersioned, "CREATE VIRTUAL TABLE r USING rtree(id, a, b); CREATE VIRTUAL TABLE f USING fts5(a);")
	restored := opened(t, inMemory())
	if err := restored.Restore(bytes.NewReader(snapshot(t, l.f))); err != nil {
		t.Fatal(err)
	}
	writes := entry(l.now, sqlExec("DELETE FROM r_node"), sqlExec("DELETE FROM f_data"))
	for _, f := range []*fsm.FSM{l.f, restored} {
		for _, res := range apply(t, f, uint64(len(l.entries)+1), writes) {
			if res.Fault == nil || !strings.Contains(res.Fault.Message, "may not be modified") {
				t.Errorf("restored: %t; %v", f == restored, res.Fault)
			}
		}
	}
}

// TestShadowNameIsReservedAfterRollback checks that the name of a shadow table stays reserved after a
// rollback, even on a node that has run no query since.
func TestShadowNameIsReservedAfterRollback(t *testing.T) {
	t.Parallel()
	l := newSQLLog(t)
	asScript(l, record.FormatVersioned, "CREATE VIRTUAL TABLE f USING fts5(a, content='')")
	id := l.do(&record.SQLBegin{TimeoutMS: 1000}).done().Transaction
	l.do(sqlStep(id, record.StepSavepoint, "s"))
	l.do(sqlStep(id, record.StepExec, "CREATE TABLE z(a)"))
	l.do(sqlStep(id, record.StepRollbackTo, "s"))
	step := l.do(sqlStep(id, record.StepExec, "CREATE TABLE f_content(a)")).done()
	if f := l.answer(id, step).Result.Fault; f == nil || !strings.Contains(f.Message, "object name reserved") {
		t.Error(f)
	}
}
