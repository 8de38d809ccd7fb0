package sqlite_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// script encodes a script as a node does.
func script(t testing.TB, text string) []byte {
	t.Helper()
	x, err := syntax.Script{Text: []byte(text)}.Record(0)
	if err == nil {
		err = plan(x)
	}
	if err != nil {
		t.Fatal(err)
	}
	return x.Append(nil)
}

func TestSplit(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		script string
		want   []string
	}{
		{"", nil},
		{" ;; -- a; b\n /* c; */ ;", nil},
		{"SELECT 1", []string{"SELECT 1"}},
		{"\ufeffSELECT 1; SELECT 2;", []string{"SELECT 1", "SELECT 2"}},
		{"SELECT ';', \"a;\", [b;], `c;`; SELECT 'it''s; fine'", []string{"SELECT ';', \"a;\", [b;], `c;`", "SELECT 'it''s; fine'"}},
		{"-- first\nSELECT 1 -- more;\n+ 2; -- last", []string{"SELECT 1 -- more;\n+ 2"}},
		{
			"CREATE TRIGGER a AFTER INSERT ON t BEGIN UPDATE t SET x = CASE WHEN 1 THEN 2 END; SELECT 1; END; SELECT 2",
			[]string{"CREATE TRIGGER a AFTER INSERT ON t BEGIN UPDATE t SET x = CASE WHEN 1 THEN 2 END; SELECT 1; END", "SELECT 2"},
		},
		{
			"create /* ; */ temp trigger a after insert on t begin select 1; end\n;SELECT 2;",
			[]string{"create /* ; */ temp trigger a after insert on t begin select 1; end", "SELECT 2"},
		},
		{"CREATE TABLE trigger_log(trigger); SELECT trigger FROM t; END;", []string{"CREATE TABLE trigger_log(trigger)", "SELECT trigger FROM t", "END"}},
		{
			"CREATE TRIGGER trigger AFTER INSERT ON t BEGIN SELECT 1; END; SELECT 2",
			[]string{"CREATE TRIGGER trigger AFTER INSERT ON t BEGIN SELECT 1; END", "SELECT 2"},
		},
		{
			`CREATE TRIGGER "a" AFTER INSERT ON trigger BEGIN SELECT 1; END; SELECT 2`,
			[]string{`CREATE TRIGGER "a" AFTER INSERT ON trigger BEGIN SELECT 1; END`, "SELECT 2"},
		},
		{"BEGIN; COMMIT", []string{"BEGIN", "COMMIT"}},
	} {
		statements, err := syntax.Split(tc.script)
		var got []string
		for _, s := range statements {
			got = append(got, string(s.SQL))
		}
		if err != nil || fmt.Sprintf("%q", got) != fmt.Sprintf("%q", tc.want) {
			t.Errorf("%s\ngot  %q, %v\nwant %q", tc.script, got, err, tc.want)
		}
	}
	if _, err := syntax.Split("SELECT 1; INSERT INTO t VALUES ('it''s"); err == nil || !strings.Contains(err.Error(), "statement 2, INSERT INTO t") {
		t.Errorf("a script that is cut off: %v", err)
	}
}

const family = `
	CREATE TABLE parent(id INTEGER PRIMARY KEY, name TEXT);
	CREATE TABLE child(id INTEGER PRIMARY KEY, parent REFERENCES parent ON DELETE CASCADE);
	INSERT INTO parent VALUES (1, 'a'), (2, 'b');
	INSERT INTO child VALUES (10, 1), (20, 2);`

// recreate is the procedure that SQLite recommends for changing a table.
const recreate = `
	PRAGMA foreign_keys=OFF;
	BEGIN TRANSACTION;
	CREATE TABLE new_parent(id INTEGER PRIMARY KEY, name TEXT NOT NULL);
	INSERT INTO new_parent SELECT id, name FROM parent;
	DROP TABLE parent;
	ALTER TABLE new_parent RENAME TO parent;
	PRAGMA foreign_key_check;
	COMMIT;
	PRAGMA foreign_keys=ON;`

// TestRecreateTable checks that child rows survive the recreation of their parent table, and
// that foreign keys are enforced again afterwards, also in the same script.
func TestRecreateTable(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(script(t, family))
	res := r.must(script(t, recreate+"DELETE FROM parent WHERE id = 2; SELECT count(*) FROM child"))[0]
	if got := res.SQL[10].Rows[0][0].Int; got != 1 {
		t.Errorf("%d children are left, want 1", got)
	}
	if want := (record.SQLTotal{Statements: 11, RowsAffected: 3}); res.SQLTotal.Statements != want.Statements || res.SQLTotal.RowsAffected != want.RowsAffected {
		t.Errorf("got %+v, want %+v", res.SQLTotal, want)
	}
	r.must(sql("DELETE FROM parent"))
	if got := r.rows("SELECT count(*) FROM child"); got != "0" {
		t.Errorf("%s children without a parent", got)
	}
}

// TestForeignKeyViolations checks that a script which leaves violations is refused as a whole,
// with a list of them. Foreign keys are enforced again afterwards.
func TestForeignKeyViolations(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(script(t, family))
	before := r.digest()
	for text, want := range map[string]string{
		"PRAGMA foreign_keys=OFF; DELETE FROM parent WHERE id = 2": "FOREIGN KEY constraint failed: row 20 of child has no row in parent",
		"PRAGMA foreign_keys=0; DELETE FROM parent; INSERT INTO child SELECT value, 7 FROM generate_series(100, 200); PRAGMA foreign_keys=1": "FOREIGN KEY constraint failed: row 10 of child has no row in parent, row 20 of child has no row in parent, " +
			"row 100 of child has no row in parent, row 101 of child has no row in parent, row 102 of child has no row in parent, and more",
		"PRAGMA defer_foreign_keys=ON; INSERT INTO child VALUES (30, 3); PRAGMA defer_foreign_keys=OFF": "FOREIGN KEY constraint failed",
		"PRAGMA foreign_keys=OFF; DROP TABLE parent; DROP TABLE missing":                                "statement 3, DROP TABLE missing: no such table: missing",
		"SELECT 1; INSERT INTO child VALUES (30, 3)":                                                    "statement 2, INSERT INTO child VALUES (30, 3): FOREIGN KEY constraint failed",
	} {
		res := r.apply(script(t, text), sql("INSERT INTO child VALUES (40, 4)"))
		if f := res[0].Fault; f == nil || f.Message != want {
			t.Errorf("%s\ngot  %v\nwant %s", text, f, want)
		}
		if res[1].Fault == nil {
			t.Errorf("%s: foreign keys are off after it", text)
		}
		if r.digest() != before {
			t.Errorf("%s: it left something", text)
		}
	}
	r.must(script(t, "PRAGMA defer_foreign_keys=ON; INSERT INTO child VALUES (30, 3); INSERT INTO parent VALUES (3, 'c')"))
}

// TestScriptOnlyPragmas checks that a pragma which is allowed only in scripts is refused in other records,
// even if a script has just run it. The statement cache must not bypass this check.
func TestScriptOnlyPragmas(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	before := r.digest()
	r.must(script(t, "PRAGMA user_version=7; PRAGMA application_id=-1; SELECT * FROM pragma_user_version; PRAGMA user_version"))
	if r.digest() == before {
		t.Error("the digest ignores the header fields")
	}
	for _, text := range []string{"PRAGMA user_version=7", "SELECT * FROM pragma_user_version", "PRAGMA user_version"} {
		if res := r.apply(sql(text))[0]; res.Fault == nil {
			t.Errorf("%s: got %+v", text, res)
		}
	}
	other := newReplica(t, t.TempDir())
	other.restore(r.snapshot())
	if other.digest() != r.digest() {
		t.Error("a snapshot loses the header fields")
	}
}

// TestManyStatements checks that the results of a long script are limited.
func TestManyStatements(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	const n = 20_000
	r.must(sql("CREATE TABLE t(a)"))
	text := "DELETE FROM t;" + strings.Repeat("INSERT INTO t VALUES (1);", n)
	x, err := record.DecodeSQLExec(script(t, text))
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Queries.Validate(t.Context(), &x, sqlite.Allowed{Reads: true}); err != nil {
		t.Fatal(err)
	}
	res := r.must(x.Append(nil))[0]
	if want := (record.SQLTotal{Statements: n + 1, RowsAffected: n, LastInsertID: n}); res.SQLTotal != want || len(res.SQL) != 1024 {
		t.Errorf("got %+v and %d results", res.SQLTotal, len(res.SQL))
	}
}

// TestPlanRefuses checks that syntax.Plan rejects statements that make no sense within one request.
func TestPlanRefuses(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"PRAGMA foreign_keys=OFF":           "lasts for only one request",
		"PRAGMA defer_foreign_keys=ON":      "lasts for only one request",
		"BEGIN":                             "transactions are not controlled by statements",
		"BEGIN; SELECT 1":                   "BEGIN without COMMIT",
		"BEGIN; BEGIN; COMMIT":              "statement 2, BEGIN: the previous BEGIN has no COMMIT",
		"SELECT 1; COMMIT":                  "statement 2, COMMIT: there is no matching BEGIN",
		"BEGIN; SELECT 1; ROLLBACK":         "statement 3, ROLLBACK: a request is one transaction",
		"SAVEPOINT a; SELECT 1; RELEASE a;": "statement 1, SAVEPOINT a: a request is one transaction",
	} {
		statements, err := syntax.Split(text)
		if err != nil {
			t.Fatal(err)
		}
		if err := plan(record.NewSQLExec(statements...)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

// TestPlanHidesNoStatement checks that a statement cannot be lost behind a statement that syntax.Plan replaces.
func TestPlanHidesNoStatement(t *testing.T) {
	t.Parallel()
	texts := []string{"BEGIN", "PRAGMA foreign_keys = ON", "PRAGMA synchronous = OFF", "PRAGMA defer_foreign_keys = ON", "COMMIT"}
	planWith := func(index int, suffix string) error {
		var statements []record.SQLStatement
		for _, text := range texts {
			statements = append(statements, stmt(text))
		}
		statements[index] = stmt(texts[index] + suffix)
		return plan(record.NewSQLExec(statements...))
	}
	for i, text := range texts {
		if err := planWith(i, "; ; PRAGMA journal_mode = WAL; PRAGMA foreign_keys = ON; VACUUM; -- DELETE FROM t"); err != nil {
			t.Errorf("%s and nothing that has an effect: %v", text, err)
		}
		if err := planWith(i, "; DELETE FROM t"); err == nil || !strings.Contains(err.Error(), "more behind the end") {
			t.Errorf("%s and a DELETE: %v", text, err)
		}
	}
}

// TestDump checks that the unmodified output of the sqlite3 shell's .dump command loads as a script, and
// that unsupported dumps are rejected.
func TestDump(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/dump.sql")
	if err != nil {
		t.Fatal(err)
	}
	r := newReplica(t, t.TempDir())
	r.must(script(t, string(text)))
	for _, tc := range []struct{ query, want string }{
		{"SELECT id, name, born, hex(photo) FROM author", "1|Borges|1899.5|00FF\n2|O'Brien; \"x\"|NULL|"},
		{"SELECT title FROM v ORDER BY 1", "Ficciones\nñandú 你好"},
		{"SELECT title FROM words WHERE words MATCH 'bye'", "two"},
		{"SELECT rowid FROM found WHERE found MATCH 'note'", "1"},
		{"SELECT b FROM wr WHERE a = 'k'", "1"},
		{"INSERT INTO author(name) VALUES ('new') RETURNING id", "4"},
		{"SELECT count(*) > 5 FROM sqlite_stat1", "1"},
		{"INSERT INTO words VALUES ('three', 'hello again') RETURNING title", "three"},
	} {
		if got := r.rows(tc.query); got != tc.want {
			t.Errorf("%s\ngot  %s\nwant %s", tc.query, got, tc.want)
		}
	}
	if got := r.rows("SELECT count(*) FROM words WHERE words MATCH 'hello'"); got != "2" {
		t.Errorf("%s rows with a word", got)
	}
	for create, want := range map[string]string{
		"CREATE TABLE x(a)":                                  "the schema table cannot be written directly",
		"CREATE VIRTUAL TABLE x USING rtree(id, a, b)":       "a table that uses rtree cannot be loaded from a dump",
		"CREATE VIRTUAL TABLE x USING fts5(a, content='''')": "the table keeps no content",
	} {
		dump := "INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','x','x',0,'" + create + "')"
		if _, err := (syntax.Script{Text: []byte(dump)}).Record(0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", create, err, want)
		}
	}
}

// plan prepares a request outside a transaction, as a node does.
func plan(x *record.SQLExec) error {
	if err := syntax.Plan(x, false); err != nil {
		return err
	}
	return syntax.InlineTemporary(x)
}
