package sqlite_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// formatChanges formats the changes of an event: +row, ~row or -row for each row, then all
// tables.
func formatChanges(s *record.SQLChanges) string {
	var b strings.Builder
	for _, row := range s.Rows {
		id := "?"
		if row.RowID.Set {
			id = fmt.Sprint(int64(row.RowID.Value))
		}
		fmt.Fprintf(&b, "%s%s%s ", map[record.SQLOp]string{record.SQLInsert: "+", record.SQLUpdate: "~", record.SQLDelete: "-"}[row.Op], row.Table, id)
	}
	if s.More {
		b.WriteString("more ")
	}
	return b.String() + fmt.Sprint(s.Tables)
}

// TestChanges checks the captured changes of statements, including those made through
// triggers, foreign keys and conflict resolution.
func TestChanges(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	for _, test := range []struct{ sql, want string }{
		{"CREATE TABLE t(id INTEGER PRIMARY KEY, u UNIQUE, v)", "[]"},
		{"INSERT INTO t VALUES (1, 'a', 0), (2, 'b', 0), (-3, 'c', 0), (0, 'z', 0)", "+t1 +t2 +t-3 +t0 [t]"},
		{"UPDATE t SET v = 1 WHERE id > 0", "~t1 ~t2 [t]"},
		{"UPDATE t SET v = 1 WHERE id > 99", "[]"},
		{"UPDATE t SET id = 5 WHERE id = 0", "-t0 +t5 [t]"},
		{"INSERT OR IGNORE INTO t VALUES (1, 'x', 0), (6, 'f', 0)", "+t6 [t]"},
		{"INSERT OR REPLACE INTO t VALUES (7, 'a', 0)", "-t1 +t7 [t]"},
		{"REPLACE INTO t VALUES (7, 'a', 1)", "-t7 +t7 [t]"},
		{"INSERT INTO t VALUES (7, 'a', 1) ON CONFLICT DO UPDATE SET v = 9", "~t7 [t]"},
		{"UPDATE OR REPLACE t SET u = 'b' WHERE id = 7", "-t2 ~t7 [t]"},
		{"DELETE FROM t WHERE id = 7 RETURNING *", "-t7 [t]"},
		{"DELETE FROM t", "-t-3 -t5 -t6 [t]"},
		{"DELETE FROM t", "[]"},
		// These cases cover WITHOUT ROWID tables.
		{`CREATE TABLE "no ids"(k PRIMARY KEY, v) WITHOUT ROWID`, "[]"},
		{`INSERT INTO "no ids" VALUES ('a', 1), ('b', 2)`, "+no ids? +no ids? [no ids]"},
		{`UPDATE "no ids" SET k = 'c' WHERE k = 'a'`, "~no ids? [no ids]"},
		{`DELETE FROM "no ids";`, "-no ids? -no ids? [no ids]"},
		{`CREATE TABLE hides(_rowid_, x)`, "[]"},
		{`INSERT INTO hides VALUES ('a', 1)`, "+hides1 [hides]"},
		{`DELETE FROM [Hides] -- all`, "-hides1 [hides]"},
		// Cascades and triggers.
		{"CREATE TABLE child(t REFERENCES t ON DELETE CASCADE ON UPDATE SET NULL)", "[]"},
		{"CREATE TABLE log(what)", "[]"},
		{"CREATE TRIGGER tells AFTER DELETE ON child BEGIN INSERT INTO log VALUES (old.t); END", "[]"},
		{"INSERT INTO t(id) VALUES (1), (2), (3)", "+t1 +t2 +t3 [t]"},
		{"INSERT INTO child VALUES (1), (2), (3)", "+child1 +child2 +child3 [child]"},
		{"UPDATE t SET id = 9 WHERE id = 3", "-t3 +t9 ~child3 [child t]"},
		{"DELETE FROM t WHERE id = 2", "-t2 -child2 +log1 [child log t]"},
		{"DELETE FROM t", "-t1 -child1 +log2 -t9 [child log t]"},
		{"CREATE TRIGGER clears AFTER INSERT ON t BEGIN DELETE FROM log; END", "[]"},
		{"INSERT INTO t(id) VALUES (1)", "+t1 -log1 -log2 [log t]"},
		{"CREATE VIEW seen AS SELECT id FROM t", "[]"},
		{"CREATE TRIGGER sees INSTEAD OF DELETE ON seen BEGIN UPDATE t SET v = 1 WHERE id = old.id; END", "[]"},
		{"DELETE FROM seen", "~t1 [t]"},
		// Virtual tables, of which only the name is captured.
		{"CREATE VIRTUAL TABLE words USING fts5(text)", "[]"},
		{"INSERT INTO words VALUES ('one two')", "[words]"},
		{"UPDATE words SET text = 'three' WHERE rowid > 5", "[]"},
		{"CREATE TRIGGER indexes AFTER INSERT ON log BEGIN INSERT INTO words VALUES (new.what); END", "[]"},
		{"INSERT INTO log VALUES ('x')", "+log1 [log words]"},
		{"DELETE FROM words", "[words]"},
		{"DROP TRIGGER indexes", "[]"},
		{"DROP TABLE words", "[words]"},
		// These cases cover schema changes.
		{"CREATE TABLE copy AS SELECT * FROM t", "[copy]"},
		{"ALTER TABLE copy ADD COLUMN more", "[copy]"},
		{"ALTER TABLE copy DROP COLUMN more", "[copy]"},
		{"CREATE INDEX by_v ON copy(v)", "[]"},
		{"ANALYZE", "[]"},
		{"DROP TABLE copy", "[copy]"},
		{"CREATE TABLE numbers(id INTEGER PRIMARY KEY AUTOINCREMENT)", "[]"},
		{"INSERT INTO numbers DEFAULT VALUES", "+numbers1 [numbers]"},
	} {
		res := r.apply(sql(test.sql))
		if res[0].Fault != nil {
			t.Fatalf("%s: %v", test.sql, res[0].Fault)
		}
		if got := formatChanges(r.change.Events[0].Changes); got != test.want {
			t.Errorf("%s\ngot  %s\nwant  %s", test.sql, got, test.want)
		}
	}
}

// TestManyChanges checks that an event lists only the first rows of a large change, whichever kind of
// statement makes the change.
func TestManyChanges(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE a(x)"), sql("CREATE TABLE b(x)"))
	r.must(rec(stmt("INSERT INTO a SELECT value FROM generate_series(1, 1200)"), stmt("INSERT INTO b SELECT 1")))
	for _, clear := range []string{"DELETE FROM a", "DELETE FROM a WHERE 1"} {
		s := r.change.Events[0].Changes
		if len(s.Rows) != record.MaxSQLChanges || !s.More || fmt.Sprint(s.Tables) != "[a b]" {
			t.Errorf("%d rows, more: %v, %v", len(s.Rows), s.More, s.Tables)
		}
		r.must(sql(clear))
		s = r.change.Events[0].Changes
		if last := s.Rows[len(s.Rows)-1]; len(s.Rows) != record.MaxSQLChanges || !s.More || last.Op != record.SQLDelete || last.RowID.Value != record.MaxSQLChanges {
			t.Errorf("%s: %d rows, more: %v, the last is %+v", clear, len(s.Rows), s.More, last)
		}
		r.must(rec(stmt("INSERT INTO a SELECT value FROM generate_series(1, 1200)"), stmt("INSERT INTO b SELECT 1")))
	}
}

// TestChangesOfRefusedRecords checks that events omit changes that were rolled back. If a rollback forces
// earlier records to run again, their changes must still be listed only once.
func TestChangesOfRefusedRecords(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(id INTEGER PRIMARY KEY, v NOT NULL)"))
	r.apply(
		sql("INSERT INTO t VALUES (1, 1)"),
		rec(stmt("CREATE TABLE gone(k PRIMARY KEY) WITHOUT ROWID"), stmt("INSERT INTO gone VALUES (1)"), stmt("INSERT INTO t VALUES (2, NULL)")),
		sql("INSERT OR ROLLBACK INTO t VALUES (1, 1)"),
		rec(stmt("CREATE TABLE gone(k)"), stmt("INSERT INTO gone VALUES (1)")),
		sql("INSERT OR FAIL INTO t VALUES (3, 1), (1, 1)"),
	)
	if got, want := r.changes(), "+t1 [t]; +gone1 [gone]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// TestChangesOfCachedStatements checks that a statement reports all changed rows, even if it was cached at
// a time when it affected fewer tables.
func TestChangesOfCachedStatements(t *testing.T) {
	t.Parallel()
	const remove = "DELETE FROM p WHERE id > 0"
	for name, before := range map[string]func(*replica){
		"without foreign keys": func(r *replica) {
			script := record.NewSQLScript(
				record.SQLStatement{Action: record.SQLForeignKeysOff}, stmt(remove), stmt("INSERT INTO p VALUES (1)"),
			)
			r.stage(script.Append(nil))
		},
		"in a refused record": func(r *replica) { r.stage(statements("DROP TABLE c; " + remove + "; DELETE FROM none")) },
		"before an undo": func(r *replica) {
			if err := r.Savepoint(); err != nil {
				t.Fatal(err)
			}
			r.stage(statements("DROP TABLE c; " + remove))
			if err := r.Undo(); err != nil {
				t.Fatal(err)
			}
		},
	} {
		r := newReplica(t, "")
		r.must(statements("CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p ON DELETE CASCADE); INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)"))
		r.index++
		before(r)
		r.stage(sql(remove))
		if got := formatChanges(r.change.Events[len(r.change.Events)-1].Changes); got != "-p1 -c1 [c p]" {
			t.Errorf("after it has run %s: %s", name, got)
		}
	}
}

// stage runs a record without ending the entry.
func (r *replica) stage(rec []byte) {
	r.t.Helper()
	if _, err := r.exec(rec); err != nil {
		r.t.Fatal(err)
	}
}
