package fsm_test

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// TestStartKeepsMeteredResults checks that a restarted node reuses its saved SQL results instead of running
// the statements again, even if no snapshot contains its database. The log predates record.FormatScheduled,
// so the node itself decided which requests were slow. One decision depended on a value left over in a
// cached statement, so running the log again would give a different result.
func TestStartKeepsMeteredResults(t *testing.T) {
	t.Parallel()
	const format = record.FormatScheduled - 1
	update := func(text string) *record.SQLExec {
		return exec("UPDATE t SET a = random(), b = ? WHERE c = 2000", record.SQLValue{Type: record.SQLText, Bytes: []byte(text)})
	}
	for _, emptySnapshot := range []bool{false, true} {
		cfg := onDisk(t.TempDir())
		l := &sqlLog{t: t, now: storeTime, format: format, f: open(t, cfg)}
		l.complete(format, sqlExec("CREATE TABLE t AS SELECT NULL a, '' b, value c FROM generate_series(1, 2000)"))
		id := l.complete(format, &record.SQLBegin{TimeoutMS: 1000}).Transaction
		l.answer(id, l.complete(format, &record.SQLStep{Transaction: id, Data: record.Encode(update(strings.Repeat("x", 10_000)))}))
		// Remove the step from the log, as if the node had run it without ever logging it.
		l.entries[len(l.entries)-1] = entry(l.now)
		l.complete(format, sqlStep(id, record.StepRollback, ""))
		l.complete(format, update("short"))
		want := l.list(l.f, 0)
		closeFSM(t, l.f)

		f := opened(t, cfg)
		f.LogEnds(uint64(len(l.entries)))
		if emptySnapshot {
			restore(t, f, snapshot(t, opened(t, inMemory())))
		}
		for i, e := range l.entries {
			apply(t, f, uint64(i+1), e)
		}
		if got := l.list(f, 0); got != want {
			t.Errorf("with a snapshot %t: the value is %s, and was %s", emptySnapshot, got, want)
		}
	}
}

// TestStartRefusesDatabaseOfAnotherLog checks that a database file which belongs to a different log is
// reported as corrupt. This must work even if the replayed log has no SQL, so that no saved result is ever
// read.
func TestStartRefusesDatabaseOfAnotherLog(t *testing.T) {
	t.Parallel()
	cfg := onDisk(t.TempDir())
	other := open(t, cfg)
	apply(t, other, 1, entry(storeTime, sqlExec("CREATE TABLE t(a)")))
	closeFSM(t, other)

	f := opened(t, cfg)
	f.LogEnds(1)
	if _, err := f.Apply(1, 1, entry(storeTime, put("k", "1"))); !sqlite.IsCorruption(err) {
		t.Errorf("the database is accepted: %v", err)
	}
}
