package api

import (
	"strings"
	"testing"
)

func TestTemporaryObjects(t *testing.T) {
	f := newSQLTxFixture(t, nil)
	f.execSQL("CREATE TEMP TABLE x(a)").has(t, 400, "temporary objects are not allowed")
	f.execSQL("INSERT INTO t VALUES (0)").has(t, 200, "")
	for _, end := range []string{"rollback", "commit", "commit"} {
		tx := f.begin(`{"mode":"deferred","timeout_ms":60000}`)
		tx.must("CREATE TEMP TABLE x(a)", "CREATE INDEX i ON x(a)", "CREATE TEMP VIEW v AS SELECT a FROM x",
			"CREATE TEMP TRIGGER g AFTER INSERT ON main.t BEGIN INSERT INTO x VALUES (new.a); END",
			"INSERT INTO t SELECT max(a) + 1 FROM t", "CREATE TEMP TABLE t AS SELECT * FROM v", "DELETE FROM t",
			"DROP TABLE t", "CREATE TEMP TABLE y(a)", "ALTER TABLE y RENAME TO _kissvdb")
		tx.query("SELECT count(*) AS n FROM v").has(t, 200, `{"n":1}`)
		tx.query("SELECT count(*) AS n FROM sqlite_temp_master").has(t, 200, `{"n":5}`)
		tx.exec("CREATE VIRTUAL TABLE temp.f USING fts5(a)").has(t, 400, "temporary objects are not allowed")
		f.querySQL("SELECT * FROM x").has(t, 400, "no such table")
		tx.end(end).has(t, 200, "")
		f.execSQL("INSERT INTO x VALUES (1)").has(t, 400, "no such table")
	}
	f.execSQL("INSERT INTO t VALUES (9)").has(t, 200, "")
	f.querySQL(listT).has(t, 200, `"0,1,2,9"`)
	events := f.history("since=3", nil)
	if !strings.Contains(events, `"tables":["t"]`) || strings.Contains(events, `"x"`) || strings.Contains(events, "delete") {
		t.Errorf("the events are %s", events)
	}
}
