package sqlite_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

// TestOtherPrograms checks that other programs can read the file of an open store, but not
// write it.
func TestOtherPrograms(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(a)"))
	r.must(sql("INSERT INTO t VALUES (7)"))
	db, err := sqlite3.Open(r.path)
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := db.Prepare("SELECT a FROM t")
	if err != nil {
		t.Fatal(err)
	}
	if !s.Step() || s.ColumnInt(0) != 7 {
		t.Errorf("another program reads %d, %v", s.ColumnInt(0), s.Err())
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if err := db.Exec("INSERT INTO t VALUES (8)"); err == nil {
		t.Error("another program writes")
	}
	if err := db.Close(); err != nil {
		t.Error(err)
	}
	r.must(sql("INSERT INTO t VALUES (9)"))
	if got := r.rows("SELECT sum(a) FROM t"); got != "16" {
		t.Errorf("got %s", got)
	}
}

// TestFlippedBit checks that reading a corrupt page is fatal, and that the next start restores
// the snapshot.
func TestFlippedBit(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(id INTEGER PRIMARY KEY, a)"))
	r.must(sql("INSERT INTO t(a) VALUES ('a needle'), ('hay')"))
	snap, sum := r.snapshot(), r.digest()
	r.close()
	file, err := os.ReadFile(r.path)
	if err != nil {
		t.Fatal(err)
	}
	file[bytes.Index(file, []byte("needle"))] ^= 1
	if err := os.WriteFile(r.path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	r.open()
	if !r.restore(snap) {
		t.Fatal("the file is not used")
	}
	if res, err := r.try(sql("UPDATE t SET a = a || '!'")); err == nil {
		t.Fatalf("a damaged row was read: %+v", res)
	}
	r.close()
	if _, err := os.Stat(r.path + ".aside"); err != nil {
		t.Error(err)
	}
	r.open()
	if r.restore(snap) {
		t.Fatal("the damaged file is used again")
	}
	if got := r.digest(); got != sum {
		t.Error("the restored database differs")
	}
}

// TestForeignFile checks that another program's file is quarantined, not used.
func TestForeignFile(t *testing.T) {
	t.Parallel()
	for _, content := range []string{"database", "text"} {
		t.Run(content, func(t *testing.T) {
			r := newReplica(t, t.TempDir())
			if err := os.MkdirAll(filepath.Dir(r.path), 0o700); err != nil {
				t.Fatal(err)
			}
			if content == "database" {
				db, err := sqlite3.Open(r.path)
				if err != nil {
					t.Fatal(err)
				}
				if err := db.Exec("CREATE TABLE theirs(a)"); err != nil {
					t.Fatal(err)
				}
				if err := db.Close(); err != nil {
					t.Fatal(err)
				}
			} else if err := os.WriteFile(r.path, bytes.Repeat([]byte("no database "), 1000), 0o600); err != nil {
				t.Fatal(err)
			}
			r.close()
			r.open()
			if got := r.rows("SELECT count(*) FROM sqlite_schema WHERE name = 'theirs'"); got != "0" {
				t.Error("it is used")
			}
			if _, err := os.Stat(r.path + ".aside"); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestWALIsBounded checks that the WAL restarts under continuous writes.
func TestWALIsBounded(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("writes about 100 MB")
	}
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(id INTEGER PRIMARY KEY, a)"))
	size := func(name string) int64 {
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		return info.Size()
	}
	// Write until the total clearly exceeds the size of the WAL file. That can only happen once the WAL
	// restarts and reuses its space.
	const limit = 200 << 20
	for written := int64(0); written-size(r.path+"-wal") < 32<<20; written += 4_000_000 {
		r.must(sql("REPLACE INTO t VALUES (1, randomblob(2000000)), (2, randomblob(2000000))"))
		if got := size(r.path + "-wal"); got > limit {
			t.Fatalf("the WAL has %d MB", got>>20)
		}
	}
	if size(r.path) < 4_000_000 {
		t.Error("nothing was checkpointed")
	}
}
