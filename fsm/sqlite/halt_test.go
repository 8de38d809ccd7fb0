package sqlite

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// endlessCall is an expression whose one call computes for about an hour.
const endlessCall = "unhex(repeat('-', 2000000), repeat('x', 2000000) || '-')"

// inCall calls fn as soon as c is in a call that has outlasted a check of its watchdog. c must track its calls.
func inCall(t *testing.T, c *conn, fn func()) {
	go func() {
		for seen := 0; seen < 2 && t.Context().Err() == nil; <-time.After(10 * time.Millisecond) {
			if c.host.CurrentCall() != 0 {
				seen++
			}
		}
		fn()
	}()
}

type discardingSink struct{}

func (discardingSink) Head(_, _ []string)                {}
func (discardingSink) Row([]record.SQLValue) (full bool) { return true }
func (discardingSink) Flush() error                      { return nil }

func TestQueryEndsWithinACall(t *testing.T) {
	t.Parallel()
	q := queryOf("SELECT 1 UNION ALL SELECT " + endlessCall)
	ways := map[string]func(context.Context, *Reader) error{
		"query":  func(ctx context.Context, r *Reader) error { _, err := r.Query(ctx, q); return err },
		"stream": func(ctx context.Context, r *Reader) error { return r.Stream(ctx, &q.SQLStatement, discardingSink{}) },
		"live":   func(ctx context.Context, r *Reader) error { _, _, err := r.Observe(ctx, &q.SQLStatement); return err },
	}
	w := openTwin(t, filepath.Join(t.TempDir(), "test.db"), false)
	for name, run := range ways {
		r := w.begunReader()
		r.c.host.TracksCalls = true
		ctx, cancel := context.WithCancel(t.Context())
		inCall(t, r.c, cancel)
		if err := run(ctx, r); !isFault(err, &fault.Error{Code: fault.SQLite, Message: "the statement takes too long"}) || r.spent > QueryTime/2 {
			t.Errorf("a canceled %s has ended with %v after %v", name, err, r.spent)
		}
		r.Close()

		r = w.begunReader()
		ctx = WithQueryLimits(t.Context(), record.SQLLimits{TimeoutMS: 50, Trusted: true})
		if err := run(ctx, r); !isFault(err, ErrTimeout) {
			t.Errorf("a %s with a timeout has ended with %v", name, err)
		}
		r.Close()
	}
}

func TestCompilerIsHalted(t *testing.T) {
	t.Parallel()
	w, sql := openTwin(t, "", false), slowCalls()["compiler"]
	r := w.begunReader()
	defer r.Close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := r.Columns(ended, sql); !isFault(err, errTooLong) {
		t.Errorf("Columns has ended with %v", err)
	}
	ending, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	script := record.NewSQLScript(record.SQLStatement{SQL: []byte(sql)})
	if err := w.Queries.Validate(ending, script, Allowed{Reads: true}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Validate has ended with %v", err)
	}
}

// The engine is halted wherever it is, for example while it reads a file, sorts, or calls a function of the host.
func TestHaltAtAnyMoment(t *testing.T) {
	t.Parallel()
	onDiskAndInMemory(t, func(t *testing.T, w *twin) {
		w.entry(1, "CREATE TABLE t(a INTEGER PRIMARY KEY, b); CREATE VIRTUAL TABLE f USING fts5(b); "+
			"INSERT INTO t SELECT value, hex(randomblob(1000)) FROM generate_series(1, 3000)")
		const endless = "SELECT b, sin(a), random(), datetime('now') FROM generate_series(1, 9e18) CROSS JOIN t"
		for i := range 40 {
			after := time.Duration(i) * 150 * time.Microsecond
			r := w.begunReader()
			err := r.supervise(r.queryBudget(t.Context()).deadline, func() error {
				defer time.AfterFunc(after, r.c.host.Halt).Stop()
				return r.c.db.Exec(endless + " ORDER BY 3")
			})
			if !isFault(err, errTooLong) || r.c != nil {
				t.Fatalf("the halted query has ended with %v", err)
			}
			r.Close()

			c := w.w.c
			err = recovering(func() error {
				defer time.AfterFunc(after, c.host.Halt).Stop()
				return c.db.Exec("PRAGMA cache_size=10; DELETE FROM t WHERE a > 100; INSERT INTO f SELECT b FROM (" + endless + ")")
			})
			if !isEnginePanic(err) || c.host.IOErr != nil {
				t.Fatalf("the halted write has ended with %v and the I/O error %v", err, c.host.IOErr)
			}
			w.must(w.w.reconnect())
		}
		w.entry(2, "INSERT INTO f VALUES('a')")
		r := w.begunReader()
		defer r.Close()
		const check = "SELECT count(*) || ' ' || (SELECT count(*) FROM f) || ' ' || (SELECT * FROM pragma_integrity_check) AS x FROM t"
		if got := w.describe(r, check); got != "x 3000 1 ok" {
			t.Errorf("afterwards, the database has %q", got)
		}
	})
}

func TestRehearsalEndsWithinACall(t *testing.T) {
	t.Parallel()
	onDiskAndInMemory(t, func(t *testing.T, w *twin) {
		w.entry(1, "CREATE TABLE t(a)")
		w.cfg.RehearsalTime = 500 * time.Millisecond // Even a busy machine reaches the call within that time.
		h, err := w.Rehearse(2)
		w.must(err)
		// The meter expects the call to be cheap.
		step := scheduledStep("INSERT INTO t VALUES(unhex(repeat('-', 150000), repeat('x', 150000) || '-'))")
		slow := &Request{Records: [][]byte{step.Exec}, Format: record.Format}
		before := w.w.c
		if verdict := h.Run(slow); verdict != record.VerdictSlow || !before.host.IsHalted() {
			t.Errorf("the verdict is %v, and the call was halted: %t", verdict, before.host.IsHalted())
		}
		w.must(h.End())
		w.entry(2, "INSERT INTO t VALUES(1)")
		wantRows(t, w.Store, 1)
	})
}

func scheduledStep(sql string) Step {
	step := execStep(expand(sql))
	step.Format = record.Format
	return step
}

func wantRows(t *testing.T, s *Store, rows int64) {
	t.Helper()
	if row, err := s.w.c.queryRow("SELECT count(*) FROM t"); err != nil || row[0] != rows {
		t.Errorf("the table has %v rows, want %d; %v", row, rows, err)
	}
}

// openSlowLane commits a table with one row, and returns a Lane that has added another row and then runs slow.
func openSlowLane(w *twin, slow Step) *Lane {
	w.entry(1, "CREATE TABLE t(a); INSERT INTO t VALUES(1)")
	l := w.OpenLane([]Step{scheduledStep("INSERT INTO t VALUES(2)"), slow}, false)
	w.must(w.StartLane())
	return l
}

func TestRollbackEndsACall(t *testing.T) {
	t.Parallel()
	onDiskAndInMemory(t, func(t *testing.T, w *twin) {
		w.w.callLimits = callLimits{each: noTimeLimit, total: noTimeLimit}
		calling := make(chan struct{})
		inCall(t, w.w.c, func() { close(calling) })
		openSlowLane(w, scheduledStep("INSERT INTO t VALUES("+endlessCall+")"))
		<-calling
		w.must(w.RollbackLane())
		w.entry(2, "INSERT INTO t VALUES(3)")
		wantRows(t, w.Store, 2)
	})
}

func TestCallsOfAWriteHaveATimeLimit(t *testing.T) {
	t.Parallel()
	each, total := callLimits{each: time.Millisecond, total: noTimeLimit}, callLimits{each: noTimeLimit, total: time.Millisecond}
	for sql, limits := range map[string]callLimits{
		"INSERT INTO t VALUES(" + endlessCall + ")":                                                 each,
		"INSERT INTO t SELECT rowid FROM words(repeat('w* ', 30000))":                               each,
		"INSERT INTO t SELECT length(decimal_pow2(-999 - value % 2)) FROM generate_series(1, 9e18)": total,
	} {
		w := openSlowTwin(t, "")
		w.entry(2, "CREATE TABLE t(a)")
		w.w.callLimits = limits
		l := w.OpenLane([]Step{scheduledStep("INSERT INTO t VALUES(2)"), scheduledStep(sql)}, false)
		w.must(w.StartLane())
		o, err := l.Outcome(t.Context(), 2)
		w.must(err)
		if o.Excess == nil || !o.Ended || !isFault(o.Excess.Result.Fault, errCallTime) {
			t.Errorf("%s has the outcome %+v", sql, o)
		}
		w.must(w.RollbackLane())
		wantRows(t, w.Store, 0)
	}
}

// The limit is a cost like any other: a node on which a committed write exceeds it runs the write again without limits.
func TestCommittedWriteOutlastsTheTimeLimit(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	slow := scheduledStep("INSERT INTO t VALUES(unhex(repeat('-', 45000), repeat('x', 45000) || '-'))")
	lifted := slow
	lifted.Limits = record.SQLLimits{TimeoutMS: 60_000, Trusted: true}
	for exceeds, step := range map[bool]Step{true: slow, false: lifted} {
		w := openTwin(t, "", false)
		w.w.callLimits = callLimits{}
		l := openSlowLane(w, step)
		w.must(l.Wait(t.Context()))
		if excess := l.Progress().Excess; exceeds != (excess != nil) {
			t.Errorf("with the limits %+v, the excess is %+v", step.Limits, excess)
		}
		if f, err := w.CommitLane(&record.Change{Format: record.Format}, 2); f != nil || err != nil {
			t.Fatalf("commit: %v, %v", f, err)
		}
		wantRows(t, w.Store, 3)
	}
}

func TestHaltedQueryKeepsItsTransaction(t *testing.T) {
	t.Parallel()
	s, l := testLane(t, nil, "CREATE TABLE t(x)", "INSERT INTO t VALUES(1), (2)")
	ctx := WithQueryLimits(t.Context(), record.SQLLimits{TimeoutMS: 100})
	if _, err := l.Query(ctx, queryOf("SELECT "+endlessCall)); !isFault(err, ErrTimeout) {
		t.Errorf("the query has ended with %v", err)
	}
	wantCommitted(t, s, 2)
}

func TestEachRowOfAStreamHasItsOwnTime(t *testing.T) {
	t.Parallel()
	left := new(Reader).queryBudget(t.Context())
	d := left.deadline
	d.seenRows = d.rows.Load()
	for row := range time.Duration(3) {
		if began := row * QueryTime; d.isDue(began) || d.isDue(began+QueryTime) {
			t.Errorf("row %d is late within its time", row)
		}
		left.renew()
	}
	if d.isDue(3*QueryTime) || !d.isDue(4*QueryTime+1) {
		t.Error("the last row is not ended on time")
	}
}
