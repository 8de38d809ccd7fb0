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
)

// run is a log, what its records answered, and a snapshot on the way.
type run struct {
	log     [][][]byte
	results [][]record.Result
	changes []string // of the rows, as the events tell them
	sums    []string
	at      int // how many entries the snapshot has
	snapshot
}

// TestCrash: whatever files a crash leaves, at whatever moment, a snapshot and
// the log's replay bring back the same state, by the same answers.
func TestCrash(t *testing.T) {
	dir := t.TempDir()
	r := newReplica(t, dir)
	was := run{log: history(), at: 12}
	type crash struct {
		name string
		dir  string
	}
	var crashes []crash
	crashed := func(name string) { crashes = append(crashes, crash{name, copyDir(t, dir)}) }
	crashed("at the start")
	for i, records := range was.log {
		if i == was.at {
			was.snapshot = r.snapshot()
			crashed("after the snapshot")
		}
		if i%5 == 0 || i == was.at {
			was.results = append(was.results, r.applyAnd(func(stage string) {
				crashed(fmt.Sprintf("entry %d, %s", i, stage))
			}, records...))
		} else {
			was.results = append(was.results, r.apply(records...))
		}
		was.changes = append(was.changes, r.changes())
		was.sums = append(was.sums, r.digest())
	}
	crashed("at the end")
	for i, c := range crashes {
		if testing.Short() && i%5 != 0 {
			continue
		}
		t.Run(c.name, func(t *testing.T) { was.recover(t, c.dir) })
	}
	wal, err := os.Stat(filepath.Join(dir, "sqlite", "test.db-wal"))
	if err != nil {
		t.Fatal(err)
	}
	for part := int64(0); part < 10; part += 3 { // power is lost, and what was written last with it
		cut := copyDir(t, dir)
		if err := os.Truncate(filepath.Join(cut, "sqlite", "test.db-wal"), wal.Size()*part/10); err != nil {
			t.Fatal(err)
		}
		t.Run(fmt.Sprintf("%d tenths of the log", part), func(t *testing.T) { was.recover(t, cut) })
	}
}

// applyAnd applies an entry and calls at between all its steps.
func (r *replica) applyAnd(at func(stage string), records ...[]byte) []record.Result {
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
func (was *run) recover(t *testing.T, dir string) {
	r := newReplica(t, dir)
	local := r.restore(was.snapshot)
	t.Logf("own file: %v, behind: %v", local, r.Replaying())
	for i := was.at; i < len(was.log); i++ {
		if z, err := r.Freeze(false); r.Replaying() && !errors.Is(err, sqlite.ErrReplaying) {
			t.Fatalf("a database that is ahead of the log was frozen: %v", err)
		} else if err == nil {
			if err := z.Release(); err != nil {
				t.Fatal(err)
			}
			if got := r.digest(); got != was.sums[i-1] {
				t.Fatalf("before entry %d: another state", i)
			}
		}
		if got := r.apply(was.log[i]...); !bytes.Equal(encode(got), encode(was.results[i])) {
			t.Fatalf("entry %d: got\n%+v, want\n%+v", i, got, was.results[i])
		}
		if got := r.changes(); got != was.changes[i] {
			t.Fatalf("entry %d changes\n%s, want\n%s", i, got, was.changes[i])
		}
		if !r.Replaying() {
			if got := r.digest(); got != was.sums[i] {
				t.Fatalf("entry %d: another state", i)
			}
		}
	}
	if r.Replaying() {
		t.Error("it is ahead after the whole log")
	}
	checkIntegrity(t, r.path)
}

// changes returns what the events of the last entry tell.
func (r *replica) changes() string {
	var all []string
	for i := range r.change.Events {
		all = append(all, told(r.change.Events[i].Changes))
	}
	return strings.Join(all, "; ")
}

// encode returns results as they are sent to clients' nodes.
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
