package sqlite_test

import (
	"os"
	"path/filepath"
	"testing"
)

// TestSnapshotDuringWrites checks that a snapshot is consistent while pages are written and
// checkpointed.
func TestSnapshotDuringWrites(t *testing.T) {
	t.Parallel()
	r := large(t)
	for range 2 {
		sum := r.digest()
		z, err := r.Freeze(true)
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan snapshot)
		go func() { done <- r.persist(z) }()
		for range 20 {
			r.must(sql("UPDATE t SET a = randomblob(3000) WHERE id % 50 = 7"))
		}
		copied := newReplica(t, t.TempDir())
		copied.restore(<-done)
		if got := copied.digest(); got != sum {
			t.Error("the copy differs from what was frozen")
		}
		checkIntegrity(t, copied.path)
	}
}

// TestIncrementalCopy checks that a snapshot writes only the chunks that have changed.
func TestIncrementalCopy(t *testing.T) {
	t.Parallel()
	r := large(t)
	written := func(want int) {
		t.Helper()
		before := names(t, r.path+".snapshot")
		r.snapshot()
		n := 0
		for name := range names(t, r.path+".snapshot") {
			if !before[name] {
				n++
			}
		}
		if n != want {
			t.Errorf("%d files were written, want %d", n, want)
		}
	}
	written(3)
	written(0)
	r.must(sql("UPDATE t SET a = 1 WHERE id = 3000"))
	written(2) // Two chunks have changed: one holds the updated row, and the other holds the replay log.
	s := r.snapshot()
	r.close()
	r.open()
	r.restore(s)
	written(0)
}

// TestCopyRemoved checks that missing files of the copy are written again.
func TestCopyRemoved(t *testing.T) {
	t.Parallel()
	r := large(t)
	r.snapshot()
	dir := r.path + ".snapshot"
	sum := r.digest()
	for name := range names(t, dir) {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
		copied := newReplica(t, t.TempDir())
		copied.restore(r.snapshot())
		if copied.digest() != sum {
			t.Errorf("without %s the copy differs", name)
		}
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	copied := newReplica(t, t.TempDir())
	copied.restore(r.snapshot())
	if copied.digest() != sum {
		t.Error("without the directory the copy differs")
	}
}

// TestSnapshotAfterRestore checks that a snapshot contains the whole database even if it is taken right
// after a restore, without a write in between.
func TestSnapshotAfterRestore(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(a)"), sql("INSERT INTO t VALUES (7)"))
	sum := r.digest()
	for range 2 {
		next := newReplica(t, t.TempDir())
		next.restore(r.snapshot())
		if got := next.digest(); got != sum {
			t.Fatal("the copy differs")
		}
		r = next
	}
}

// large returns a store with 17 MiB in one table: two full chunks and a partial one.
func large(t testing.TB) *replica {
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(id INTEGER PRIMARY KEY, a)"))
	r.must(sql("INSERT INTO t(a) SELECT randomblob(3000) FROM generate_series(1, 4400)"))
	return r
}

func names(t *testing.T, dir string) map[string]bool {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	all := map[string]bool{}
	for _, e := range entries {
		all[e.Name()] = true
	}
	return all
}

// TestCopyOfReplacedDatabase checks that a copy which finishes after a restore is not mistaken
// for a copy of the new database.
func TestCopyOfReplacedDatabase(t *testing.T) {
	t.Parallel()
	r, other := newReplica(t, t.TempDir()), newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE before(a)"))
	other.must(sql("CREATE TABLE after(a)"))
	frozen, err := r.Freeze(true)
	if err != nil {
		t.Fatal(err)
	}
	r.restore(other.snapshot())
	r.persist(frozen)
	b := newReplica(t, t.TempDir())
	b.restore(r.snapshot())
	if got, want := b.digest(), other.digest(); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
