package transfer

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldump"
)

func mustRun(t *testing.T, c *client.Client, script string) {
	t.Helper()
	if _, err := c.Script(t.Context(), script, nil); err != nil {
		t.Fatalf("%v\n%s", err, script)
	}
}

// selectText returns the rows of a query, each in brackets.
func selectText(t *testing.T, c *client.Client, query string) (text string) {
	t.Helper()
	for r, err := range (sqldb.Cluster{Client: c}).Query(t.Context(), query) {
		if err != nil {
			return err.Error()
		}
		text += fmt.Sprintf("%s", r)
	}
	return text
}

// sqliteBytes returns the SQLite file that a script creates.
func sqliteBytes(t *testing.T, script string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "a.db")
	f, err := sqldb.OpenFile(path, "rwc")
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Exec("PRAGMA foreign_keys=OFF;" + script); err != nil || f.Close() != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func dropAll(t *testing.T, c *client.Client) {
	t.Helper()
	script := "PRAGMA foreign_keys=OFF; PRAGMA user_version=0;"
	for r, err := range (sqldb.Cluster{Client: c}).Query(t.Context(), "SELECT type, name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT GLOB '*_*' ORDER BY rowid") {
		if err != nil {
			t.Fatal(err)
		}
		script += "DROP " + row.Unquote(r[0]) + " " + string(r[1]) + ";"
	}
	mustRun(t, c, script)
}

// TestWrongPageChecksum checks the error for a file with page checksums that was changed by a program which
// does not update them.
func TestWrongPageChecksum(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "a.db")
	conn, err := sqlite3.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	const script = "CREATE TABLE t (in_schema); INSERT INTO t VALUES ('in_row')"
	if err := errors.Join(conn.EnableChecksums("main"), conn.Exec(script), conn.Close()); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	c := startSQL(t)
	for _, text := range []string{"in_schema", "in_row"} {
		changed := strings.ReplaceAll(string(content), text, strings.ToUpper(text))
		if err := os.WriteFile(path, []byte(changed), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := (&Import{Client: c, Into: "sql", File: path, Report: t.Output()}).Run(t.Context())
		if err == nil || !strings.Contains(err.Error(), "wrong checksum") {
			t.Errorf("after a change of %s, the import returned %v, want an error about the checksum", text, err)
		}
	}
}

// TestDamagedIndexKeepsRowids checks that rows keep their rowids if an index in the file is unreadable.
func TestDamagedIndexKeepsRowids(t *testing.T) {
	t.Parallel()
	content := []byte(sqliteBytes(t, `PRAGMA page_size=4096; CREATE TABLE t (a TEXT, b TEXT);
		CREATE INDEX i ON t (a); INSERT INTO t (rowid) VALUES (1), (5), (9)`))
	clear(content[2*4096:]) // The third page holds the index.
	path := filepath.Join(t.TempDir(), "a.db")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	c := startSQL(t)
	if _, err := (&Import{Client: c, Into: "sql", File: path, Report: t.Output()}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, want := selectText(t, c, "SELECT rowid FROM t ORDER BY rowid"), "[1][5][9]"; got != want {
		t.Errorf("the rowids are %s, want %s", got, want)
	}
}

// TestFileKeepsRows checks that an import keeps all rows and rowids of unusual tables.
func TestFileKeepsRows(t *testing.T) {
	t.Parallel()
	// Removing the condition from the definition of the partial index leaves an index that lacks a row.
	content := sqliteBytes(t, `CREATE TABLE shadowed (rowid TEXT); INSERT INTO shadowed (oid, rowid) VALUES (4, 'x');
		CREATE TABLE clustered (a, b, PRIMARY KEY (a, b)) WITHOUT ROWID; INSERT INTO clustered VALUES (1, 1), (2, 2);
		CREATE INDEX i ON clustered (b) WHERE b=1`)
	content = strings.ReplaceAll(content, "WHERE b=1", "         ")
	path := filepath.Join(t.TempDir(), "a.db")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, skip := range []bool{false, true} {
		c := startSQL(t)
		if _, err := (&Import{Client: c, Into: "sql", File: path, SkipExisting: skip, Report: t.Output()}).Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		for query, want := range map[string]string{
			"SELECT oid FROM shadowed":           "[4]",
			"SELECT a FROM clustered ORDER BY a": "[1][2]",
		} {
			if got := selectText(t, c, query); got != want {
				t.Errorf("SkipExisting %t: %s returned %s, want %s", skip, query, got, want)
			}
		}
	}
}

// TestScripts checks that scripts and files give the same result as in the sqlite3 shell.
func TestScripts(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	const (
		family = "CREATE TABLE c (p REFERENCES p ON DELETE CASCADE); CREATE TABLE p (id INTEGER PRIMARY KEY);"
		many   = "INSERT INTO n WITH s(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM s WHERE x < 6000) SELECT x FROM s; SELECT * FROM n; WITH a AS (SELECT * FROM n) SELECT * FROM a; SELECT * FROM n; VACUUM"
		quotes = `CREATE TABLE t (s DEFAULT "x" CHECK (s <> "bad")); CREATE VIEW v AS SELECT "lit", "s" FROM t;
			CREATE TRIGGER g AFTER INSERT ON t WHEN new.s = "b" BEGIN UPDATE t SET s = "it's"; END; INSERT INTO t VALUES ("a");`
		latin = "CREATE TABLE t (s TEXT); INSERT INTO t VALUES (CAST(X'436166E9' AS TEXT));"
	)
	for _, tt := range []struct{ name, before, text, query, want, message string }{
		{"child first", "", "BEGIN; CREATE TABLE c (p REFERENCES p(id)); INSERT INTO c VALUES (1); CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1); COMMIT;", "SELECT * FROM c, p", "[1 1]", ""},
		{"child first into existing tables", family, "INSERT INTO c VALUES (1); INSERT INTO p VALUES (1);", "SELECT * FROM c, p", "[1 1]", ""},
		{"replaced parent", "", family + "INSERT INTO p VALUES (1); INSERT INTO c VALUES (1); REPLACE INTO p VALUES (1);", "SELECT * FROM c", "[1]", ""},
		{"cascade", "", family + "INSERT INTO p VALUES (1); INSERT INTO c VALUES (1); DELETE FROM p;", "SELECT count(*) FROM c", "[0]", ""},
		{"orphan", "", family + "INSERT INTO c VALUES (1);", "SELECT count(*) FROM sqlite_schema WHERE name = 'c'", "[0]", "row 1 of c has no row in p"},
		{"selects", "", "CREATE TABLE n (x);" + many, "SELECT count(*) FROM n", "[6000]", ""},
		{"selects of an existing table", "CREATE TABLE n (x)", many, "SELECT count(*) FROM n", "[6000]", ""},
		{"double quotes", "", quotes, "SELECT * FROM v", `["lit" "a"]`, ""},
		{"double quotes in a file", "", sqliteBytes(t, quotes), "SELECT *, (SELECT sql LIKE '%''it''''s''%' FROM sqlite_schema WHERE name = 'g') FROM v", `["lit" "a" 1]`, ""},
		{"Latin-1 in a file", "", sqliteBytes(t, latin), "SELECT typeof(s), hex(s) FROM t", `["text" "436166E9"]`, ""},
		{"shell", "", ".mode csv\nPRAGMA encoding='UTF-8'; CREATE TABLE t (x);\n.headers on\nCREATE TEMP TABLE u AS SELECT 1; SAVEPOINT s; INSERT INTO t VALUES (0); ROLLBACK TO s; RELEASE s;\nINSERT INTO t SELECT\n.5 FROM u;\n.quit\nnothing", "SELECT * FROM t", "[0.5]", ""},
		{"other command", "", "CREATE TABLE t (x);\n.import a.csv t\n", "SELECT 1", "[1]", "line 2: .import a.csv t is a command of the sqlite3 shell"},
		{"other files", "", "CREATE TABLE t (x); ATTACH ':memory:' AS o;", "SELECT 1", "[1]", "ATTACH and DETACH are not allowed"},
		{"rowids", "", "CREATE TABLE t (x); INSERT INTO t (rowid, x) VALUES (7, 1);", "SELECT rowid FROM t", "[7]", ""},
		{"full-text settings", "", "CREATE VIRTUAL TABLE f USING fts5 (a); INSERT INTO f (f, rank) VALUES ('rank', 'bm25(2)');", "SELECT v FROM f_config WHERE k = 'rank'", `["bm25(2)"]`, ""},
		{"drops what exists", "CREATE TABLE old (x)", "DROP TABLE IF EXISTS old; CREATE TABLE t (x);", "SELECT count(*) FROM sqlite_schema WHERE name = 'old'", "[0]", ""},
		{"adds to what exists", "CREATE TABLE t (x); INSERT INTO t VALUES (1)", `CREATE TABLE IF NOT EXISTS "T"(x); INSERT INTO t VALUES (2);`, "SELECT * FROM t", "[1][2]", ""},
		{"fails", "", "CREATE TABLE t (x UNIQUE); SELECT 1; INSERT INTO t VALUES (1), (1);", "SELECT count(*) FROM sqlite_schema WHERE name = 't'", "[0]", "statement 3, INSERT"},
		{"cut off", "", "BEGIN; CREATE TABLE t (x);", "SELECT count(*) FROM sqlite_schema WHERE name = 't'", "[0]", "BEGIN without COMMIT"},
	} {
		dropAll(t, c)
		if tt.before != "" {
			mustRun(t, c, tt.before)
		}
		_, report := importText(t, c, "sql", "a.sql", tt.text, Import{})
		if got := selectText(t, c, tt.query); got != tt.want || !mentions(report, tt.message) {
			t.Errorf("%s: %s, want %s\n%s", tt.name, got, tt.want, report)
		}
	}
}

// TestLargeDumpInAnyOrder checks that a dump that needs several transactions is imported completely, even
// if its foreign keys point to later tables or later rows, or form cycles.
func TestLargeDumpInAnyOrder(t *testing.T) {
	t.Parallel()
	const rows = 2*bulk.BatchRows + 9
	text := &bytes.Buffer{}
	text.WriteString("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n")
	for _, table := range [][2]string{
		{"child", "REFERENCES parent(code)"}, {"below", "REFERENCES hen"}, {"hen", "REFERENCES egg"}, {"egg", "REFERENCES hen"}, {"ring", "REFERENCES ring"}, {"parent", ""},
	} {
		fmt.Fprintf(text, "CREATE TABLE %s (id INTEGER PRIMARY KEY AUTOINCREMENT, code NOT NULL %s, filler);\n", table[0], table[1])
		for i := 1; i <= rows; i++ {
			fmt.Fprintf(text, "INSERT INTO %s VALUES(%d,%d,'%s');\n", table[0], i, rows+1-i, strings.Repeat("x", sqldump.MaxDump/rows/5))
		}
	}
	text.WriteString("INSERT INTO parent VALUES(1,1,'again');\nCREATE UNIQUE INDEX codes ON parent(code);\nCOMMIT;\n")
	c := startSQL(t)
	mustRun(t, c, "CREATE TABLE other (x)")
	done, report := importText(t, c, "sql", "a.sql", text.String(), Import{})
	if done.Rejected != 1 || !mentions(report, fmt.Sprintf("line %d: ", 6*rows+9)) || mentions(report, "error") {
		t.Fatalf("%+v\n%.1000s", done, report)
	}
	for _, table := range []string{"child", "below", "hen", "egg", "ring", "parent"} {
		if got := selectText(t, c, fmt.Sprintf("SELECT count(*) FROM %s WHERE id + code = %d", table, rows+1)); got != fmt.Sprintf("[%d]", rows) {
			t.Errorf("%s has %s rows", table, got)
		}
	}
	if got := selectText(t, c, "SELECT name FROM sqlite_schema WHERE name GLOB '_import*'"); got != "" {
		t.Errorf("left behind: %s", got)
	}
}

// TestDumpOfTable checks that a table's dump has only its own keys, indexes, triggers and
// sequence, and preserves the bytes of its text.
func TestDumpOfTable(t *testing.T) {
	t.Parallel()
	from, to := startSQL(t), startSQL(t)
	mustRun(t, from, `CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, s TEXT); CREATE INDEX i ON t (s);
		CREATE TABLE u (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO u VALUES (5);
		INSERT INTO t VALUES (1, CAST(X'436166E9' AS TEXT)), (9, ''); DELETE FROM t WHERE id = 9;
		CREATE TRIGGER g AFTER INSERT ON T BEGIN DELETE FROM t; END;`)
	copyThrough(t, from, "sql/T", to, "sql", formats.SQL)
	const query = "SELECT id, hex(s), (SELECT group_concat(name || seq) FROM sqlite_sequence), (SELECT group_concat(name) FROM sqlite_schema WHERE length(name) = 1) FROM t"
	if got := selectText(t, to, query); got != `[1 "436166E9" "t9" "t,i,g"]` {
		t.Error(got)
	}
	var file, report bytes.Buffer
	if _, err := (&Export{Client: from, From: "sql/t", File: "-", Stdout: &file, Report: &report}).Run(t.Context()); err != nil || !mentions(report.String(), "not UTF-8") {
		t.Errorf("as JSON: %v, %s", err, &report)
	}
	if _, err := (&Export{Client: from, From: "sql/none", File: "-", Stdout: &file, Format: "sql"}).Run(t.Context()); err == nil {
		t.Error("a table that does not exist was exported")
	}
}
