package sqlite

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// withOrphans stores an orphan in c, and a row in m whose foreign key SQLite cannot check.
const withOrphans = `PRAGMA foreign_keys=UNCHECKED; CREATE VIRTUAL TABLE f USING fts5(x);
	CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p); CREATE TABLE d(p REFERENCES p);
	CREATE TABLE q(x); CREATE TABLE m(x REFERENCES q(x));
	INSERT INTO p VALUES(1); INSERT INTO c VALUES(1), (9); INSERT INTO m VALUES(1)`

func TestMigrationsKeepOrphans(t *testing.T) {
	t.Parallel()
	const (
		off    = "PRAGMA foreign_keys=OFF; "
		copied = off + "CREATE TABLE n(p REFERENCES p, more); INSERT INTO n SELECT p, 0 FROM c ORDER BY p DESC; "
	)
	for _, c := range []struct{ script, refusal string }{
		{copied + "DROP TABLE c; ALTER TABLE n RENAME TO C", ""},
		{off + "ALTER TABLE c RENAME TO children; ALTER TABLE p RENAME TO parents", ""},
		{off + "DROP TABLE d", ""},
		{"PRAGMA defer_foreign_keys=ON; " + off + "DROP TABLE d", ""},
		{"DELETE FROM c WHERE p = 9", ""},
		{"PRAGMA defer_foreign_keys=ON; INSERT INTO p VALUES(9)", ""},
		{off + "PRAGMA foreign_keys=unchecked; INSERT INTO c VALUES(8)", ""},
		{"INSERT INTO c VALUES(8)", "FOREIGN KEY constraint failed"},
		{copied, "in n would rise from 0 to 1"},
		{off + "DELETE FROM p", "in c would rise from 1 to 2"},
		{off + "CREATE UNIQUE INDEX i ON q(x)", "in m would rise from 0 to 1"},
		{off + "CREATE TABLE n(x REFERENCES q(x))", "foreign key mismatch"},
		{off + "INSERT INTO d SELECT * FROM c; DROP TABLE c", ""},
		{"INSERT INTO d VALUES(1); " + off + "DROP TABLE c; INSERT INTO d VALUES(9)", "in d would rise from 0 to 1"},
		{"DROP TRIGGER _kissvdb", "belongs to the store"},
		{"INSERT INTO c SELECT 8 FROM sqlite_schema WHERE type = 'trigger'", ""},
		{off + "INSERT INTO d VALUES(9); PRAGMA foreign_keys=ON; " + off, "in d would rise from 0 to 1"},
		{"DROP TABLE m; PRAGMA defer_foreign_keys=ON; INSERT INTO d VALUES(9); " + off, "row 1 of d has no row in p"},
		{"PRAGMA foreign_keys=UNCHECKED; CREATE TABLE k(x REFERENCES _kissvdb); INSERT INTO k VALUES(1)", "belongs to the store"},
	} {
		w := openTwin(t, "", false)
		w.entry(1, withOrphans)
		w.entry(2, c.script)
		if got := strings.Join(w.refusals, "; "); !strings.Contains(got, c.refusal) || c.refusal == "" && got != "" {
			t.Errorf("%s: the refusal is %q, want %q", c.script, got, c.refusal)
		}
	}
}

// TestOrphansNeedTheirFormat checks that older records treat UNCHECKED like OFF, as version 0.5.0 does.
func TestOrphansNeedTheirFormat(t *testing.T) {
	t.Parallel()
	w := openTwin(t, "", false)
	w.begin(1)
	w.change.Format = record.FormatSQLLimits
	w.script(1, withOrphans)
	if len(w.refusals) != 1 {
		t.Errorf("the refusals are %q, want one refusal", w.refusals)
	}
}

// TestOrphansNeedTheMark checks that a database which has never used UNCHECKED cannot gain orphans, even while SQLite
// is unable to check a table.
func TestOrphansNeedTheMark(t *testing.T) {
	t.Parallel()
	w := openTwin(t, "", false)
	w.entry(1, `CREATE TABLE p(x); CREATE UNIQUE INDEX i ON p(x); CREATE TABLE c(x REFERENCES p(x));
		INSERT INTO p VALUES(1); INSERT INTO c VALUES(1)`)
	const orphans = "DROP INDEX i; PRAGMA foreign_keys=OFF; DELETE FROM p"
	w.entry(2, orphans)
	w.entry(3, orphans+"; CREATE UNIQUE INDEX i ON p(x)")
	if len(w.refusals) != 2 {
		t.Errorf("the refusals are %q, want two refusals", w.refusals)
	}
}
