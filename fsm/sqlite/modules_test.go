package sqlite_test

import (
	"strings"
	"testing"
)

// TestForeignKeyToShadowTable checks that the internal statements of a virtual table run with foreign keys,
// although they are first compiled without them.
func TestForeignKeyToShadowTable(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE VIRTUAL TABLE r USING rtree(id, x, y)"), sql("CREATE TABLE d(id REFERENCES r_rowid ON DELETE CASCADE)"))
	r.must(sql("INSERT INTO r VALUES(1, 1, 1), (2, 2, 2)"), sql("INSERT INTO d VALUES(1), (2)"))
	r.must(sql("DELETE FROM r WHERE id = 1"))
	if got := r.rows("SELECT group_concat(id) FROM d"); got != "2" {
		t.Errorf("the rows %s are left, want only row 2", got)
	}
}

// TestReplayLogAsContent checks that a query cannot read the replay log through a full-text table.
func TestReplayLogAsContent(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE VIRTUAL TABLE f USING fts5(chain, content=_kissvdb)"))
	if got, err := r.query(t.Context(), "SELECT chain FROM f"); err == nil || !strings.Contains(err.Error(), "belongs to the store") {
		t.Errorf("got %q and the error %v, want a refusal", got, err)
	}
}

// TestRecursiveContent checks that writes refuse a full-text table that is its own content, and that the refusal
// does not affect the next write.
func TestRecursiveContent(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE VIRTUAL TABLE f USING fts5(x, content=f)"), sql("CREATE TABLE o(x)"))
	for _, write := range []string{"INSERT INTO o SELECT x FROM f", "DELETE FROM f"} {
		if f := r.apply(sql(write))[0].Fault; f == nil || !strings.Contains(f.Message, "recursively defined") {
			t.Errorf("%s: got %v, want a refusal", write, f)
		}
		r.must(sql("INSERT INTO f(rowid, x) VALUES(1, 'a')"))
	}
}

// TestCloseWithCyclicContent checks that a store closes although the statements of two virtual tables refer to each
// other's table, so that SQLite releases neither table.
func TestCloseWithCyclicContent(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE VIRTUAL TABLE g USING fts5(x, content=h)"), sql("CREATE VIRTUAL TABLE h USING fts5(x, content=v)"),
		sql("CREATE VIEW v AS SELECT rowid, 'a' AS x FROM g('a')"), sql("CREATE TABLE o(x)"))
	r.apply(sql("INSERT INTO o SELECT x FROM h"), sql("INSERT INTO o SELECT x FROM g"))
	r.must(sql("INSERT INTO o VALUES(1)"))
	r.close()
	r.open()
	r.expectQuery("SELECT x FROM o", "1")
}
