package engine

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

// framesTest is a database with a WAL and a small cache, whose write with the number failing fails.
type framesTest struct {
	Host
	t               *testing.T
	conn            *sqlite3.Conn
	path            string
	writes, failing int
}

func openFramesTest(t *testing.T) *framesTest {
	f := &framesTest{t: t, path: filepath.Join(t.TempDir(), "db")}
	var err error
	if f.conn, err = sqlite3.Open(f.path); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.conn.Close() })
	const setup = "PRAGMA journal_mode=WAL; PRAGMA wal_autocheckpoint=0; CREATE TABLE t(x)"
	if err := errors.Join(f.Install(f.conn, Limits{}), f.conn.Exec(setup)); err != nil {
		t.Fatal(err)
	}
	write := f.frames.write
	f.frames.write = func(file, data, n int32, offset int64) int32 {
		if f.writes++; f.writes == f.failing {
			return int32(sqlite3.FULL)
		}
		return write(file, data, n, offset)
	}
	return f
}

// commit runs sql in a transaction, and counts only the writes of the commit.
func (f *framesTest) commit(sql string, failing int) error {
	f.failing = 0
	if err := f.conn.Exec("BEGIN; " + sql); err != nil {
		f.t.Fatal(err)
	}
	f.writes, f.failing = 0, failing
	return f.JoinFrames(func() error { return f.conn.Exec("COMMIT") })
}

// wantRows checks what another connection finds in the files, and in a copy of them. Only the connection to the copy
// verifies the headers of the frames, because it has to build the index of the WAL.
func (f *framesTest) wantRows(want int) {
	f.t.Helper()
	f.wantRowsIn(f.path, want)
	copied := filepath.Join(f.t.TempDir(), "db")
	for _, suffix := range []string{"", "-wal"} {
		data, err := os.ReadFile(f.path + suffix)
		if err := errors.Join(err, os.WriteFile(copied+suffix, data, 0o600)); err != nil {
			f.t.Fatal(err)
		}
	}
	f.wantRowsIn(copied, want)
}

func (f *framesTest) wantRowsIn(path string, want int) {
	f.t.Helper()
	other, err := sqlite3.Open(path)
	if err != nil {
		f.t.Fatal(err)
	}
	defer other.Close()
	s, _, err := other.Prepare("SELECT count(*), (SELECT * FROM pragma_integrity_check) FROM t WHERE length(x) = 3000")
	if err != nil {
		f.t.Fatal(err)
	}
	defer s.Close()
	if !s.Step() || s.ColumnInt(0) != want || s.ColumnText(1) != "ok" {
		f.t.Fatalf("another connection finds %d rows and %q, want %d: %v", s.ColumnInt(0), s.ColumnText(1), want, s.Err())
	}
}

const hundredPages = "INSERT INTO t SELECT randomblob(3000) FROM generate_series(1, 100)"

func TestJoinFramesSavesWrites(t *testing.T) {
	t.Parallel()
	f := openFramesTest(t)
	if err := f.commit(hundredPages, 0); err != nil || f.writes > 6 {
		t.Errorf("the commit has made %d writes: %v", f.writes, err)
	}
	f.wantRows(100)
}

// TestFailedWriteFailsTheCommit lets each write of a commit fail in turn. With the small cache, SQLite writes frames before
// the commit, and then overwrites and reads them during the commit.
func TestFailedWriteFailsTheCommit(t *testing.T) {
	t.Parallel()
	for _, sql := range []string{hundredPages, "PRAGMA cache_size=20; " + hundredPages + "; UPDATE t SET x = randomblob(3000)"} {
		f := openFramesTest(t)
		for failing := 1; ; failing++ {
			err := f.commit(sql, failing)
			if hasFailed := f.writes >= failing; hasFailed != (err != nil) {
				t.Fatalf("%s: write %d of %d was to fail, and the commit has returned %v", sql, failing, f.writes, err)
			}
			if err == nil {
				break
			}
			f.wantRows(0)
		}
		f.wantRows(100)
	}
}
