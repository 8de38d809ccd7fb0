package sqlite

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
)

// testLane returns a store with an open Lane that has run the given statements.
func testLane(t *testing.T, disk *space.Account, statements ...string) (*Store, *Lane) {
	t.Helper()
	s, err := Open(Config{Path: filepath.Join(t.TempDir(), "test.db"), Open: true, Space: disk})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	l := s.OpenLane(nil, false)
	if err := s.StartLane(); err != nil {
		t.Fatal(err)
	}
	for _, sql := range statements {
		l.Add(execStep(sql))
	}
	if err := l.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s, l
}

func execStep(sql string) Step {
	x := record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})
	return Step{Op: record.StepExec, Exec: record.Encode(x), Format: record.FormatVersioned}
}

// wantCommitted commits the lane, and checks the number of rows in the table t.
func wantCommitted(t *testing.T, s *Store, rows int64) {
	t.Helper()
	if f, err := s.CommitLane(&record.Change{Format: record.FormatVersioned}, 1); f != nil || err != nil {
		t.Fatalf("commit: %v, %v", f, err)
	}
	wantRows(t, s, rows)
}

// TestCommitAwaitsRepetition checks that a commit waits while the transaction's steps run again on a new
// connection. Such a rerun happens after a query has run out of memory.
func TestCommitAwaitsRepetition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, l := testLane(t, nil, "CREATE TABLE t(x)", "INSERT INTO t SELECT value FROM generate_series(1, 10000)")
		l.Add(Step{Op: record.StepCheck})
		synctest.Wait()
		session := <-l.session // Take the session, as Lane.Query does.
		go func() {
			synctest.Wait()
			if err := session.w.reconnect(); err != nil {
				l.fail(err)
			}
			l.session <- session
		}()
		wantCommitted(t, s, 10000)
	})
}

// TestLaneQueryChecksSpace checks that a query within a write transaction is refused before it fills the
// disk, because a full disk would stop the node. The transaction's writes must still succeed.
func TestLaneQueryChecksSpace(t *testing.T) {
	t.Parallel()
	// Simulate a disk on which only the node's reserve of space is free. Writes to the reserve must be
	// allowed, because the commit needs them if the INSERT takes longer than LongStep.
	s, l := testLane(t, space.New(func() uint64 { return space.Reserve }), "CREATE TABLE t(x)")
	const spills = "SELECT DISTINCT printf('%05000d', value) FROM generate_series(1, 1000)"
	q := &Query{SQLStatement: record.SQLStatement{SQL: []byte("SELECT count(*) FROM (" + spills + ")")}}
	if _, err := l.Query(t.Context(), q); !fault.Is(err, fault.InsufficientStorage) {
		t.Errorf("the query: %v", err)
	}
	l.Add(execStep("INSERT INTO t " + spills))
	wantCommitted(t, s, 1000)
}

// TestLaneQuerySetsNoPragma checks that a query within a write transaction cannot set a pragma, not even a
// pragma that takes effect during compilation. Only one node runs a query, so a changed setting would make
// the replicas diverge.
func TestLaneQuerySetsNoPragma(t *testing.T) {
	t.Parallel()
	s, l := testLane(t, nil, "CREATE TABLE t(x)")
	query := func(sql string) (record.SQLResult, error) {
		return l.Query(t.Context(), &Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}})
	}
	for _, name := range []string{"user_version", "application_id", "defer_foreign_keys"} {
		for _, form := range []string{
			"PRAGMA \v%s=''", "PRAGMA %s \v=''", "PRAGMA main \v. \v%s('')",
			"PRAGMA %s=0", "PRAGMA %s=''", `pragma main."%s"([])`, "EXPLAIN PRAGMA %s==``", `SELECT 1; PRAGMA %s=""`,
		} {
			if err := s.w.c.db.Exec("PRAGMA " + name + "=1"); err != nil {
				t.Fatal(err)
			}
			sql := fmt.Sprintf(form, name)
			if _, err := query(sql); !fault.Is(err, fault.SQLite) {
				t.Errorf("%s: %v, want a refusal", sql, err)
			}
			if res, err := query("PRAGMA " + name); err != nil || res.Rows[0][0].Int != 1 {
				t.Errorf("after %s: %v, %v", sql, res.Rows, err)
			}
		}
	}
}

// TestReconnectBesideAnotherConnection checks that connections wait for the recovery of the WAL index.
// After the writer has closed the only connection, the next connection to open recovers that index under a
// lock.
func TestReconnectBesideAnotherConnection(t *testing.T) {
	t.Parallel()
	s, _ := testLane(t, nil, "CREATE TABLE t AS SELECT zeroblob(4000) FROM generate_series(1, 5000)")
	wantCommitted(t, s, 5000)
	if err := s.w.commit(); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		if err := s.w.c.abandon(); err != nil {
			t.Fatal(err)
		}
		connected := make(chan error)
		go func() { connected <- s.w.connect() }()
		reader, err := s.Queries.openPooledReader()
		if err := errors.Join(err, <-connected); err != nil {
			t.Fatal(err)
		}
		if err := reader.abandon(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestLanesRestartWAL checks that the WAL stays bounded even if all writes belong to transactions, small or
// large.
func TestLanesRestartWAL(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ step, from, to int }{
		{largePages - 1, dbfile.RestartPages, dbfile.RestartPages + largePages},
		{largePages, dbfile.RestartPages + overduePages, dbfile.RestartPages + overduePages + 3*largePages},
		{2 * dbfile.RestartPages, 4 * dbfile.RestartPages, 6 * dbfile.RestartPages},
	} {
		k, pages := &WAL{}, tt.step // This checkpointer never runs a background checkpoint.
		for ; pages <= tt.to && !k.committed(pages, tt.step >= largePages); pages += tt.step {
		}
		if pages <= tt.from || pages > tt.to {
			t.Errorf("with commits of %d pages, the writer runs a checkpoint at %d", tt.step, pages)
		}
	}
}

// TestLargeCommitIsCheckpointed checks that the background checkpointer copies a large commit to the
// database.
func TestLargeCommitIsCheckpointed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _ := testLane(t, nil, "CREATE TABLE t(x)", "INSERT INTO t SELECT zeroblob(1000000) FROM generate_series(1, 5)")
		wantCommitted(t, s, 5)
		if err := errors.Join(s.Flush(), s.Commit(1), s.Next()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if info, err := os.Stat(s.location.Path); err != nil || info.Size() < 5_000_000 || s.WAL.large.Load() != 0 {
			t.Errorf("%+v, %v; %d commits are left", info, err, s.WAL.large.Load())
		}
	})
}

// TestFailedLane checks that a panic in background SQL does not end the process. The panic becomes the error
// of the log entry that ends the transaction. A point-in-time restore may stop replaying the log before that
// entry. It then drops the transaction with DiscardLane, which must succeed despite the panic.
func TestFailedLane(t *testing.T) {
	t.Parallel()
	for _, discard := range []bool{false, true} {
		s, l := testLane(t, nil, "CREATE TABLE t(x)")
		l.Add(Step{Op: record.StepRollbackTo, Depth: 9})
		if err := l.Wait(t.Context()); err == nil {
			t.Fatal("there is no such savepoint")
		}
		if err := s.Flush(); err != nil {
			t.Errorf("an earlier entry fails: %v", err)
		}
		if !discard {
			if err := s.RollbackLane(); err == nil {
				t.Error("the failure is not reported")
			}
			continue
		}
		if err := s.DiscardLane(); err != nil {
			t.Fatal(err)
		}
		runner := s.Runner()
		res, err := runner.Exec(&record.Change{}, 1, execStep("CREATE TABLE t(x)").Exec)
		if err != nil || res.Fault != nil {
			t.Errorf("the next write: %v, %v", res.Fault, err)
		}
	}
}

// TestRollbackAfterLostConnection checks that the store is usable after a rollback, even if the interrupted
// statement has lost its connection and failed to reconnect. The rollback must notice this by itself,
// because the errors of a closed Lane are discarded.
func TestRollbackAfterLostConnection(t *testing.T) {
	t.Parallel()
	s, l := testLane(t, nil, "CREATE TABLE t(x)")
	if err := l.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	session := <-l.session
	err := session.w.c.abandon()
	l.session <- session
	if err != nil {
		t.Fatal(err)
	}
	if err := s.RollbackLane(); err != nil {
		t.Fatal(err)
	}
	runner := s.Runner()
	res, err := runner.Exec(&record.Change{}, 1, execStep("CREATE TABLE t(x)").Exec)
	if err != nil || res.Fault != nil {
		t.Errorf("the next write: %v, %v", res.Fault, err)
	}
}
