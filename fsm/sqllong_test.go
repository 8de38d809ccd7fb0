package fsm_test

import (
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
)

var (
	trusted = record.SQLLimits{Trusted: true}
	anHour  = record.SQLLimits{Trusted: true, TimeoutMS: 3600_000}
)

// limited runs sql with the given limits, and returns its refusal, or nil.
func (l *sqlLog) limited(limits record.SQLLimits, sql string) *fault.Error {
	l.limits = limits
	c := l.do(sqlExec(sql))
	for c.done() == nil {
		l.apply(l.advance())
	}
	return c.done().Fault
}

func TestLimitsOfLongStatements(t *testing.T) {
	t.Parallel()
	l := newSQLLogOf(t, record.FormatVersioned, strictMeter())
	const fill = "CREATE TABLE big AS SELECT value a, value b FROM generate_series(1, 60000)"
	for _, c := range []struct {
		limits record.SQLLimits
		sql    string
		ok     bool
	}{
		{trusted, fill, false},
		{record.SQLLimits{TimeoutMS: 3600_000}, fill, false},
		{anHour, fill, true},
		{record.SQLLimits{}, "CREATE INDEX i ON big(a)", false},
		{trusted, "/* a comment */ create unique index i on big(a)", true},
		{trusted, "REINDEX", true},
		{trusted, "ANALYZE", true},
		{trusted, "ALTER TABLE big DROP COLUMN b", true},
		{trusted, "DELETE FROM big WHERE a > 0", false},
	} {
		f := l.limited(c.limits, c.sql)
		if (f == nil) != c.ok || f != nil && !strings.Contains(f.Message, "Kiss-Statement-Timeout") {
			t.Fatalf("%s with %+v: %v", c.sql, c.limits, f)
		}
	}
	l.limited(anHour, insertAfter(1, slowCount))
	l.wantRows(opened(t, inMemory()), 0, "1")
}

func TestLongTransactionSurvivesASnapshot(t *testing.T) {
	t.Parallel()
	for _, onBegin := range []bool{true, false} {
		l := newSQLLogOf(t, record.FormatVersioned, strictMeter())
		begin, exec := trusted, anHour
		if onBegin {
			begin, exec = exec, begin
		}
		l.limits = begin
		id := l.do(&record.SQLBegin{TimeoutMS: 1000}).done().Transaction
		l.limits = exec
		l.do(sqlStep(id, record.StepExec, insertAfter(1, slowCount)))
		follower, at := opened(t, strictMeter()), len(l.entries)
		restore(t, follower, snapshot(t, l.f))
		l.now += anHour.TimeoutMS / 2
		l.limits = trusted
		l.do(sqlStep(id, record.StepCommit, ""))
		l.wantRows(follower, at, "1")
	}
}

// diskForWAL returns the configuration of a node whose disk is full while its WAL exceeds 12 MiB, until enlarge is
// called.
func diskForWAL(t *testing.T) (cfg fsm.Config, enlarge func()) {
	var enlarged atomic.Bool
	cfg = onDisk(t.TempDir())
	wal := fsm.SQLPath(cfg.Dir, cfg.SQL) + "-wal"
	cfg.Space = space.New(func() uint64 {
		if info, err := os.Stat(wal); err == nil && info.Size() > 12<<20 && !enlarged.Load() {
			return 0
		}
		return 1 << 40
	})
	return cfg, func() { enlarged.Store(true) }
}

// TestStatementWithoutRoom runs a statement that fits in the page cache, but not on the disk. It takes no time on the
// test's clock, as on a very fast machine.
func TestStatementWithoutRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const fill = "CREATE TABLE big AS SELECT zeroblob(1000000) FROM generate_series(1, 30)"
		cfg, enlarge := diskForWAL(t)
		l := newSQLLogOf(t, record.FormatVersioned, cfg)
		if f := l.limited(trusted, fill); f == nil || f.Code != fault.InsufficientStorage {
			t.Fatalf("the statement returns %v", f)
		}
		if bytes := l.f.SQLUsage().FileBytes(); bytes > 10<<20 {
			t.Errorf("the refused statement has left %d bytes", bytes)
		}
		enlarge()
		for _, sql := range []string{fill, "INSERT INTO t SELECT count(*) FROM big"} {
			if f := l.limited(trusted, sql); f != nil {
				t.Fatal(f)
			}
		}

		// A follower cannot refuse the committed statement, so it waits for room.
		cfg, enlarge = diskForWAL(t)
		later := time.AfterFunc(time.Minute, enlarge)
		l.wantRows(opened(t, cfg), 0, "30")
		if later.Stop() {
			t.Error("the follower has not waited for room")
		}
	})
}

// TestStatementThatLiftsLimitsIsNoDraft checks that a statement which lifts the default limits is logged
// before it runs. If it were logged as part of a later request, followers would run it under that request's
// default limits, and could not finish it.
func TestStatementThatLiftsLimitsIsNoDraft(t *testing.T) {
	d := newDrafting(t)
	h := d.handle()
	h.DraftLimits = anHour
	h.Draft(t.Context(), d.after, record.StepExec, record.Encode(sqlExec(insertAfter(1, 1))), d.now)
	if len(h.Drafts()) != 0 {
		t.Fatal("the statement is a draft")
	}
	d.draft(record.StepExec, insertAfter(1, 1))
}
