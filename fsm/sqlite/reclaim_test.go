package sqlite_test

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/space"
)

func newShrinkingReplica(t *testing.T) *replica {
	r := newReplica(t, t.TempDir())
	if err := r.FollowFormat(sqlite.FormatShrinkingFile); err != nil {
		t.Fatal(err)
	}
	return r
}

// createBulk creates a table with about this many megabytes.
func (r *replica) createBulk(name string, megabytes int) {
	r.t.Helper()
	r.must(sql(fmt.Sprintf("CREATE TABLE %s AS SELECT randomblob(100000) b FROM generate_series(1, %d)", name, 10*megabytes)))
}

// reclaim frees unused disk space as if the disk were nearly full.
func (r *replica) reclaim() {
	r.t.Helper()
	var fatal error
	err := r.NewReclaimer(func() { fatal = errors.Join(fatal, r.RunChore()) }).Reclaim(r.t.Context(), true)
	if err != nil || fatal != nil {
		r.t.Fatal(err, fatal)
	}
}

func (r *replica) expectQuery(text, want string) {
	r.t.Helper()
	if got, err := r.query(r.t.Context(), text); got != want || err != nil {
		r.t.Fatalf("%s returns %q, %v; want %q", text, got, err, want)
	}
}

// expectAllocated checks that the files at the database's path plus suffix occupy no more than the given
// number of bytes on disk.
func (r *replica) expectAllocated(suffix string, most int64) {
	r.t.Helper()
	var total int64
	err := filepath.Walk(r.path+suffix, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			bytes, _ := durable.Allocated(info)
			total += bytes
		}
		return err
	})
	if err != nil || total > most {
		r.t.Errorf("test.db%s takes %d bytes, want at most %d; %v", suffix, total, most, err)
	}
}

// expectIntactCopy restores a snapshot of r on a new replica. It checks that both databases have the same
// content and pass SQLite's integrity check.
func (r *replica) expectIntactCopy() {
	r.t.Helper()
	other := newReplica(r.t, r.t.TempDir())
	other.restore(r.snapshot())
	r.expectQuery("PRAGMA integrity_check", "ok")
	other.expectQuery("PRAGMA integrity_check", "ok")
	if other.digest() != r.digest() {
		r.t.Error("the snapshot differs from the database")
	}
}

func TestDropMovesRootPages(t *testing.T) {
	t.Parallel()
	r := newShrinkingReplica(t)
	r.must(sql("CREATE TABLE a(x UNIQUE)"), sql("CREATE VIRTUAL TABLE f USING fts5(x)"),
		sql("CREATE VIRTUAL TABLE r USING rtree(id, x, y)"), sql("CREATE INDEX i ON a(x)"))
	for n, drop := range []string{"DROP INDEX i", "DROP TABLE f", "DROP TABLE r", "DROP TABLE a"} {
		last := fmt.Sprint("last", n)
		r.must(sql("CREATE TABLE " + last + " AS SELECT 1 x"))
		r.apply(rec(stmt(drop), stmt("DROP TABLE missing")), sql("INSERT INTO "+last+" VALUES(2)"))
		r.must(sql(drop), sql("INSERT INTO "+last+" SELECT rootpage FROM sqlite_master"))
		r.expectQuery("SELECT sum(x) FROM "+last, "3")
		r.expectQuery("PRAGMA integrity_check", "ok")
	}
	r.expectQuery("PRAGMA auto_vacuum", "2")
}

// testSpaceReturns checks that the disk space of a dropped table is freed, without harming a reader or a
// snapshot that still uses the table. The database must stay intact when new rows fill that space again.
func testSpaceReturns(t *testing.T, r *replica) {
	r.createBulk("dropped", 18)
	r.createBulk("kept", 1)
	r.reclaim()
	r.expectAllocated("-wal", 2<<20)
	pin, digest := r.Pin(), r.digest()
	frozen, err := r.Freeze(true)
	if err != nil {
		t.Fatal(err)
	}
	r.must(sql("DROP TABLE dropped"))
	r.reclaim()
	res, err := pin.Query(t.Context(), &sqlite.Query{SQLStatement: stmt("PRAGMA integrity_check")})
	if err != nil || format(res.Rows[0][0]) != "ok" {
		t.Errorf("the pinned version: %v, %v", res.Rows, err)
	}
	pin.Release()
	earlier := newReplica(t, t.TempDir())
	if earlier.restore(r.persist(frozen)); earlier.digest() != digest {
		t.Error("the snapshot from before the drop has changed")
	}
	r.reclaim()
	r.expectIntactCopy()
	received := newReplica(t, t.TempDir())
	received.restore(r.snapshot())
	received.expectAllocated("", 3<<20)
	for _, suffix := range []string{"", "-wal", ".snapshot"} {
		r.expectAllocated(suffix, 3<<20)
	}
	r.createBulk("again", 10)
	r.reclaim()
	r.expectIntactCopy()
}

func TestFileShrinks(t *testing.T) {
	t.Parallel()
	testSpaceReturns(t, newShrinkingReplica(t))
}

func TestPlainFileGetsHoles(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("this machine cannot punch holes into files")
	}
	r := newReplica(t, t.TempDir())
	testSpaceReturns(t, r)
	if err := r.FollowFormat(sqlite.FormatShrinkingFile); err != nil {
		t.Fatal(err)
	}
	r.expectQuery("PRAGMA auto_vacuum", "0")
}

func TestConvert(t *testing.T) {
	t.Parallel()
	r := newReplica(t, filepath.Join(t.TempDir(), "it's 100%?"))
	for _, text := range []string{
		"CREATE TABLE gone(id INTEGER PRIMARY KEY AUTOINCREMENT)", "CREATE VIEW v AS SELECT 1",
		"CREATE TABLE t(a UNIQUE, b AS (a+1) STORED)", "INSERT INTO t(rowid, a) VALUES(7, 1), (90, 2)",
		"CREATE INDEX i ON t(b) /* comment */", "CREATE TRIGGER t AFTER DELETE ON t BEGIN SELECT 1; END",
		"CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO f VALUES('word')", "ANALYZE",
		"CREATE VIRTUAL TABLE r USING rtree(id, x, y)", "CREATE TABLE w(a PRIMARY KEY) WITHOUT ROWID",
		"INSERT INTO w VALUES(1)", "ALTER TABLE w ADD b DEFAULT 5", "DROP TABLE gone",
	} {
		r.must(sql(text))
	}
	r.createBulk("bulk", 5) // The table is larger than the page cache that the conversion uses.
	r.must(sql("DELETE FROM bulk WHERE rowid < 5"))
	want := r.digest()
	if converted, err := r.Convert(t.Context()); !converted || err != nil {
		t.Fatal(converted, err)
	}
	if r.digest() != want {
		t.Error("the conversion has changed the digest")
	}
	r.expectQuery("PRAGMA auto_vacuum", "2")
	r.expectIntactCopy()
	r.must(sql("DROP TABLE t"), sql("DELETE FROM bulk"))
	r.reclaim()
	r.expectAllocated("", 1<<20)
	r.expectIntactCopy()
}

// TestFailedCopyLeavesNoChunks simulates a disk that fills up while the database is copied for a snapshot.
// The copy must fail rather than use the space that is reserved for the logs, and must remove the chunk
// files that it has written.
func TestFailedCopyLeavesNoChunks(t *testing.T) {
	t.Parallel()
	full := true
	r := newReplica(t, t.TempDir())
	r.close()
	s, err := sqlite.Open(sqlite.Config{Path: r.path, Space: space.New(func() uint64 {
		if chunks, _ := filepath.Glob(r.path + ".snapshot/*"); len(chunks) > 0 && full {
			return space.Floor
		}
		return 1 << 40
	})})
	if err != nil {
		t.Fatal(err)
	}
	r.Store, r.Runner = s, s.Runner()
	r.createBulk("bulk", 10)
	z, err := r.Freeze(true)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(z.Encode(func([]byte) error { return nil }), z.Release()); !space.Lacking(err) {
		t.Fatal(err)
	}
	r.expectAllocated(".snapshot", 0)
	full = false
	r.expectIntactCopy()
}

// TestCopyShrinksWithFile checks that after a vacuum the snapshot copy is rewritten instead of patched, so
// that it no longer contains the deleted rows.
func TestCopyShrinksWithFile(t *testing.T) {
	t.Parallel()
	r := newShrinkingReplica(t)
	copyWithPatches := func() {
		z, err := r.Freeze(true)
		if err != nil {
			t.Fatal(err)
		}
		z.Patch = true
		r.persist(z)
	}
	r.createBulk("first", 5)
	r.createBulk("kept", 9)
	r.createBulk("last", 13)
	copyWithPatches()
	r.must(sql("DROP TABLE first"), sql("DROP TABLE last"))
	r.reclaim()
	copyWithPatches()
	r.expectAllocated(".snapshot", 10<<20)
	r.expectIntactCopy()
}
