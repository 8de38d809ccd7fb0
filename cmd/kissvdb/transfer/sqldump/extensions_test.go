package sqldump

import (
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
)

// TestTrialSchemaStaysEmpty checks that the cost of declaring an object does not depend on the earlier objects, and that
// these remain usable.
func TestTrialSchemaStaysEmpty(t *testing.T) {
	t.Parallel()
	trial, err := sqldb.OpenMemory()
	if err != nil {
		t.Fatal(err)
	}
	defer trial.Close()
	for _, sql := range []string{
		"CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE)",
		"CREATE VIRTUAL TABLE words USING fts5 (w)",
		"CREATE VIRTUAL TABLE boxes USING rtree (id, x, y)",
		"CREATE INDEX i ON t (a)",
		"CREATE VIEW v AS SELECT shout(w) FROM t INDEXED BY i, words, boxes",
	} {
		if err := declare(trial, sqldb.Object{SQL: sql}); err != nil {
			t.Fatal(err)
		}
	}
	if trial.Exists(t.Context(), "SELECT 1 FROM sqlite_schema") {
		t.Error("sqlite_schema has rows")
	}
	for table, want := range map[string]string{"missing": "", "v": "no such function: shout"} {
		if got := lacking(compile(trial, "SELECT * FROM "+table)); got != want {
			t.Errorf("%s lacks %q, want %q", table, got, want)
		}
	}
}
