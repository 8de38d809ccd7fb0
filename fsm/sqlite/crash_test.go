package sqlite_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// recording is a log with its results, and a snapshot taken along the way.
type recording struct {
	log     [][][]byte
	results [][]record.Result
	changes []string // row changes of each entry
	sums    []string
	at      int // number of entries in the snapshot
	snapshot
}

// TestCrash checks that a snapshot and a replay of the log reproduce the state and the results
// from the files that a crash leaves at any step.
func TestCrash(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	r := newReplica(t, dir)
	want := recording{log: history(), at: 12}
	type crash struct {
		name string
		dir  string
	}
	var crashes []crash
	crashed := func(name string) { crashes = append(crashes, crash{name, copyDir(t, dir)}) }
	crashed("at the start")
	for i, records := range want.log {
		if i == want.at {
			want.snapshot = r.snapshot()
			crashed("after the snapshot")
		}
		if i%5 == 0 || i == want.at {
			want.results = append(want.results, r.applyStepwise(func(stage string) {
				crashed(fmt.Sprintf("entry %d, %s", i, stage))
			}, records...))
		} else {
			want.results = append(want.results, r.apply(records...))
		}
		want.changes = append(want.changes, r.changes())
		want.sums = append(want.sums, r.digest())
	}
	crashed("at the end")
	for i, c := range crashes {
		if testenv.Short() && i%5 != 0 {
			continue
		}
		t.Run(c.name, func(t *testing.T) { want.recover(t, c.dir) })
	}
	wal, err := os.Stat(filepath.Join(dir, "sqlite", "test.db-wal"))
	if err != nil {
		t.Fatal(err)
	}
	for part := int64(0); part < 10; part += 3 { // a power failure loses the tail of the WAL
		cut := copyDir(t, dir)
		if err := os.Truncate(filepath.Join(cut, "sqlite", "test.db-wal"), wal.Size()*part/10); err != nil {
			t.Fatal(err)
		}
		t.Run(fmt.Sprintf("%d tenths of the log", part), func(t *testing.T) { want.recover(t, cut) })
	}
}

// applyStepwise applies an entry, and invokes the given callback after each stage of applying it.
func (r *replica) applyStepwise(at func(stage string), records ...[]byte) []record.Result {
	r.t.Helper()
	r.index++
	r.change.Reset(startTime+int64(r.index)*1000, r.offset)
	var results []record.Result
	for i, rec := range records {
		res, err := r.exec(rec)
		if err != nil {
			r.t.Fatal(err)
		}
		results = append(results, res)
		at(fmt.Sprintf("record %d", i))
	}
	for _, step := range []struct {
		name string
		do   func() error
	}{{"flushed", r.Flush}, {"committed", func() error { return r.Commit(r.index) }}, {"next", r.Next}} {
		if err := step.do(); err != nil {
			r.t.Fatal(err)
		}
		at(step.name)
	}
	r.offset = r.change.Offset
	return results
}

// recover starts on the files in dir, restores the snapshot and replays the log.
func (want *recording) recover(t *testing.T, dir string) {
	r := newReplica(t, dir)
	local := r.restore(want.snapshot)
	t.Logf("own file: %v, replaying: %v", local, r.Queries.Replaying())
	// checkState compares the database with the state that was recorded after n entries. It does nothing
	// while the database file still contains entries that the replay has not reached.
	checkState := func(n int) {
		t.Helper()
		if !r.Queries.Replaying() {
			if r.digest() != want.sums[n-1] {
				t.Fatalf("the state differs after %d entries", n)
			}
		} else if _, err := r.Freeze(false); !errors.Is(err, sqlite.ErrReplaying) {
			t.Fatalf("a database that is ahead of the log was frozen: %v", err)
		}
	}
	checkState(want.at)
	for i := want.at; i < len(want.log); i++ {
		if got := r.apply(want.log[i]...); !bytes.Equal(encode(got), encode(want.results[i])) {
			t.Fatalf("entry %d: got\n%+v, want\n%+v", i, got, want.results[i])
		}
		if got := r.changes(); got != want.changes[i] {
			t.Fatalf("entry %d changes\n%s, want\n%s", i, got, want.changes[i])
		}
		checkState(i + 1)
	}
	if r.Queries.Replaying() {
		t.Error("it is ahead after the whole log")
	}
	checkIntegrity(t, r.path)
}

// changes formats the row changes of the last entry.
func (r *replica) changes() string {
	var all []string
	for i := range r.change.Events {
		all = append(all, formatChanges(r.change.Events[i].Changes))
	}
	return strings.Join(all, "; ")
}

// encode returns results in their wire format.
func encode(results []record.Result) []byte {
	var b []byte
	for i := range results {
		b = results[i].Append(b)
	}
	return b
}

// checkIntegrity opens the file as another program would.
func checkIntegrity(t *testing.T, path string) {
	t.Helper()
	db, err := sqlite3.OpenFlags(path, sqlite3.OPEN_READONLY)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}()
	s, _, err := db.Prepare("PRAGMA integrity_check")
	if err != nil {
		t.Fatal(err)
	}
	if !s.Step() || s.ColumnText(0) != "ok" {
		t.Errorf("integrity check: %s, %v", s.ColumnText(0), s.Err())
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
