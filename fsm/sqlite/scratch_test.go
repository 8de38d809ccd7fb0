package sqlite_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// removeTempDir points the system's temporary directory to a missing path.
func removeTempDir(t *testing.T) {
	t.Setenv("TMPDIR", "/nonexistent")
	t.Setenv("SQLITE_TMPDIR", "/nonexistent")
}

// TestWithoutTempDir checks that statements spill only to the directory of the database, and
// leave no files there.
func TestWithoutTempDir(t *testing.T) {
	eachLocation(t, func(t *testing.T, dir string) {
		removeTempDir(t)
		r := newReplica(t, dir)
		r.must(sql("CREATE TABLE t(id INTEGER PRIMARY KEY, x TEXT, n)"), sql("CREATE TABLE u(x, n)"))
		r.must(sql("INSERT INTO t(x, n) SELECT printf('%01000d', value * 7919 % 20011), value % 100 FROM generate_series(1, 4000)"))
		for _, text := range []string{
			"UPDATE t SET x = x || 'a'", // needs a statement journal
			"CREATE INDEX by_x ON t(x, n)",
			"INSERT INTO u SELECT x, rank() OVER (PARTITION BY n ORDER BY x DESC) AS n FROM t UNION SELECT x || 'b', n FROM t ORDER BY 1 DESC",
			"DELETE FROM t WHERE x IN (SELECT x FROM u ORDER BY n, x LIMIT 2000)",
		} {
			if f := r.apply(sql(text))[0].Fault; f != nil {
				t.Errorf("%s: %v", text, f)
			}
		}
		res := r.apply(sql("INSERT INTO t(id, x) VALUES (0, 'first')"), sql("INSERT OR ROLLBACK INTO t(id, x) SELECT value, hex(zeroblob(500)) FROM generate_series(9000, 0, -1)"))
		if res[0].Fault != nil || res[1].Fault == nil || !strings.Contains(res[1].Fault.Message, "UNIQUE") {
			t.Errorf("OR ROLLBACK: %+v", res)
		}
		if got := r.rows("SELECT count(*), sum(length(x)) FROM u"); got != "8000|8012000" {
			t.Errorf("u has %s", got)
		}
		if got, err := r.query(t.Context(), "SELECT count(*), max(n) FROM (SELECT x || n, n FROM u ORDER BY 1 LIMIT -1 OFFSET 1)"); err != nil || got != "7999|99" {
			t.Errorf("a query that sorts: %s, %v", got, err)
		}
		if dir != "" && !testenv.Short() {
			// This statement sorts more data than the writing connection keeps in memory.
			const long = "SELECT printf('%01000000d', value) AS x FROM generate_series(1, 72) ORDER BY x"
			if got := r.rows("SELECT count(x) FROM (" + long + " LIMIT -1 OFFSET 1)"); got != "71" {
				t.Errorf("a large sort returns %s rows", got)
			}
			left, err := filepath.Glob(filepath.Join(dir, "sqlite", "*.scratch*"))
			if err != nil || len(left) > 0 {
				t.Errorf("left: %v, %v", left, err)
			}
		}
	})
}

// TestRelativePath checks that a database can be created and reopened at a relative path, even if the path
// has characters that are special in URIs.
func TestRelativePath(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, path := range []string{"test.db", filepath.Join("data", "sqlite", "a ?#%20.db")} {
		r := &replica{t: t, path: path}
		r.open()
		r.must(sql("CREATE TABLE t(a)"), sql("INSERT INTO t VALUES (1)"))
		r.close()
		if _, err := os.Stat(path); err != nil {
			t.Error(err)
		}
		r.open()
		if !r.Queries.Replaying() {
			t.Errorf("%s: nothing of the earlier run is there", path)
		}
		r.close()
	}
}

// TestQueryChecksSpace checks that a query, unlike a write, is refused when it would spill to
// a nearly full disk, and that Open removes leftover temporary files.
func TestQueryChecksSpace(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	left := filepath.Join(dir, "test.db.scratch123")
	if err := os.WriteFile(left, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	full := space.New(func() uint64 { return space.Reserve })
	s, err := sqlite.Open(sqlite.Config{Path: filepath.Join(dir, "test.db"), Open: true, Space: full})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := os.Stat(left); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file of an earlier run: %v", err)
	}
	r := &replica{Store: s, Runner: s.Runner(), t: t}
	const sorted = "SELECT count(*) FROM (SELECT printf('%%0100d', value) AS x FROM generate_series(1, %d) ORDER BY x LIMIT -1 OFFSET 1)"
	if _, err := r.query(t.Context(), fmt.Sprintf(sorted, 100000)); !fault.Is(err, fault.InsufficientStorage) {
		t.Errorf("a large query: %v", err)
	}
	if got, err := r.query(t.Context(), fmt.Sprintf(sorted, 100)); got != "99" || err != nil {
		t.Errorf("a small one: %s, %v", got, err)
	}
	r.must(sql("CREATE TABLE t(x)"), sql("INSERT INTO t SELECT printf('%0100d', value) FROM generate_series(1, 100000) ORDER BY 1"))
}
