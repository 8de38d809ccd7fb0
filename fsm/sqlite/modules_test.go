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
