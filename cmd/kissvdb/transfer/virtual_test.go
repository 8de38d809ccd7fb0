package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/partial"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
)

// tableKinds creates every kind of table. Each query must have rows, and the same ones in a copy.
var tableKinds = []struct{ script, query string }{
	{`CREATE VIRTUAL TABLE terms USING fts5vocab(plain, row);
	CREATE VIRTUAL TABLE plain USING fts5(content, b UNINDEXED, tokenize="unicode61 tokenchars 'content=x'", prefix='2 3');
	INSERT INTO plain (rowid, content, b) VALUES (-3, 'one two', X'00'), (70, 'two two', 1.5);
	INSERT INTO plain (plain, rank) VALUES ('rank', 'bm25(7.0)'), ('automerge', 8);
	CREATE VIRTUAL TABLE cols USING "FTS5VOCAB"('plain', 'col');
	CREATE VIRTUAL TABLE places USING /* fts5 */ fts5vocab(plain, instance);
	CREATE VIRTUAL TABLE nowhere USING fts5vocab(missing, row)`,
		"SELECT plain.rowid, rank, * FROM plain('two'), terms, cols, places, plain_config"},
	{`CREATE VIRTUAL TABLE "using rtree" USING 'fts5'("content=''", /* content='' */ detail=none, columnsize=0);
	INSERT INTO "using rtree" (rowid, "content=''") VALUES (4, 'one')`, `SELECT rowid, * FROM "using rtree"('one')`},
	{`CREATE VIRTUAL TABLE outside USING fts5(a, content='it''s', content_rowid=id, detail=column);
	CREATE TABLE "it's" (id INTEGER PRIMARY KEY, a);
	CREATE TRIGGER indexes AFTER INSERT ON "it's" BEGIN INSERT INTO outside (rowid, a) VALUES (new.id, new.a); END;
	INSERT INTO "it's" VALUES (5, 'one'); INSERT INTO outside (outside, rank) VALUES ('rank', 'bm25(3.0)')`,
		"SELECT rowid, rank, * FROM outside('one')"},
	{`CREATE VIEW "a view" AS SELECT id, a || ' more' AS a FROM "it's";
	CREATE VIRTUAL TABLE viewed USING fts5(a, CONT = [a view], content_rowid=id);
	INSERT INTO viewed (viewed) VALUES ('rebuild')`, "SELECT rowid, * FROM viewed('more')"},
	{`CREATE TABLE notes_content (a); INSERT INTO notes_content VALUES ('one');
	CREATE VIRTUAL TABLE notes USING fts5(a, content=notes_content); INSERT INTO notes (notes) VALUES ('rebuild')`,
		"SELECT * FROM notes('one'), notes_content"},
	{`CREATE VIRTUAL TABLE unused USING fts5(a, content=''); INSERT INTO unused (unused, rank) VALUES ('pgsz', 512)`,
		"SELECT * FROM unused_config"},
	{`CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1, +"content=x", +b);
	INSERT INTO boxes VALUES (9, 0.1, 1e30, 'a', X'01'), (-1, -16777217, 0.7, NULL, 2.0);
	CREATE VIRTUAL TABLE cells USING rtree_i32(id, x0, x1, y0, y1); INSERT INTO cells VALUES (3, -2147483648, 7, 1, 2)`,
		"SELECT * FROM boxes, cells ORDER BY 1"},
	{`CREATE VIRTUAL TABLE shapes USING geopoly(a);
	INSERT INTO shapes (rowid, _shape, a) VALUES (8, '[[0,0],[1,0],[0,1],[0,0]]', 'x'), (11, '[[0,0],[1,0],[0,1],[0,0]]', 2)`,
		"SELECT rowid, * FROM shapes WHERE geopoly_overlap(_shape, geopoly_regular(0, 0, 1, 4)) ORDER BY 1"},
	{`CREATE TABLE gaps (a TEXT PRIMARY KEY); CREATE TABLE hidden (rowid);
	INSERT INTO gaps (rowid, a) VALUES (-5, 'a'), (1, 'b'), (2, 'c'), (9, 'd'), (3, 'e'), (4, 'f'), (10, 'g');
	INSERT INTO hidden (oid, rowid) VALUES (7, 1)`, "SELECT gaps.oid, hidden.oid, * FROM gaps, hidden ORDER BY 1"},
	{`CREATE TABLE clustered (twice INT AS (a * 2) STORED, a INT, b ANY, half REAL AS (a / 2.0), PRIMARY KEY (b DESC, a))
	STRICT, WITHOUT ROWID; INSERT INTO clustered VALUES (1, '1'), (1, 1.0)`, "SELECT * FROM clustered"},
	{`CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO counted VALUES (40); DELETE FROM counted;
	CREATE TABLE selected AS SELECT 1 + 1, 'a'; ANALYZE`, "SELECT * FROM sqlite_sequence, selected"},
	{"CREATE TABLE \"\" (\"\"); CREATE TABLE [a\"; --\n.quit\nñ%d] (`select`, \"*\"); INSERT INTO \"\" VALUES (1);" +
		"INSERT INTO [a\"; --\n.quit\nñ%d] VALUES (2, 3)", "SELECT * FROM \"\", [a\"; --\n.quit\nñ%d]"},
}

// textless maps the names of full-text tables that cannot give their text back to their options.
var textless = [][2]string{
	{"bare", "content=''"},
	{"deletes", `content="", contentless_delete=1`},
	{"partial", "b UNINDEXED, content='', contentless_unindexed=1"},
	{"sizeless", "content=, columnsize=0"},
	{"widowed", "content=gone"},
	{"renamed", "content=counted"},
}

// createTableKinds creates tableKinds and textless, and returns the error with which a copy must end.
func createTableKinds(t *testing.T, c *client.Client) *sqldb.IncompleteError {
	t.Helper()
	for _, kind := range tableKinds {
		mustRun(t, c, kind.script)
	}
	incomplete := &sqldb.IncompleteError{}
	for _, table := range textless {
		mustRun(t, c, fmt.Sprintf("CREATE VIRTUAL TABLE %s USING fts5(a, %s); INSERT INTO %[1]s (rowid, a) VALUES (1, 'one')",
			table[0], table[1]))
		incomplete.Tables = append(incomplete.Tables, table[0])
	}
	return incomplete
}

func expectSameTables(t *testing.T, from, to *client.Client) {
	t.Helper()
	queries := []string{"SELECT sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_stat*' ORDER BY name"}
	for _, kind := range tableKinds {
		queries = append(queries, kind.query)
	}
	for _, query := range queries {
		if got, want := selectText(t, to, query), selectText(t, from, query); got != want || !strings.HasPrefix(want, "[") {
			t.Errorf("%s\ngot  %s\nwant %s", query, got, want)
		}
	}
}

// TestEveryKindOfTable copies every kind of table in every way.
func TestEveryKindOfTable(t *testing.T) {
	t.Parallel()
	from := startSQL(t)
	incomplete := createTableKinds(t, from)
	for _, name := range []string{"a.sql", "a.db"} {
		file := filepath.Join(t.TempDir(), name)
		_, err := (&Export{Client: from, From: "sql", File: file}).Run(t.Context())
		expectText(t, fmt.Sprint(err), incomplete.Error())
		for _, merge := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, merge %t", name, merge), func(t *testing.T) {
				to := startSQL(t)
				im := &Import{Client: to, Into: "sql", File: file, SkipExisting: merge, Report: t.Output()}
				if done, err := im.Run(t.Context()); err != nil || done.Rejected > 0 {
					t.Fatal(done, err)
				}
				expectSameTables(t, from, to)
			})
		}
	}
	withBackup(t, from, func(restore func(context.Context, partial.Restore, string) string) {
		to := startSQL(t)
		for range 2 {
			if report := restore(t.Context(), partial.Restore{Client: to}, "sql"); !strings.HasSuffix(report, incomplete.Error()) {
				t.Fatal(report)
			}
			expectSameTables(t, from, to)
		}
		expectText(t, restore(t.Context(), partial.Restore{As: "second"}, "sql/plain"), "sql/second 2+0")
		expectText(t, selectText(t, from, "SELECT * FROM second_config"), selectText(t, from, "SELECT * FROM plain_config"))
	})
	_, err := (&Export{Client: from, From: "sql/bare", File: "-", Stdout: io.Discard}).Run(t.Context())
	expectText(t, fmt.Sprint(err), "the copy is complete except for the rows of sql/bare: ...")
}

// TestEveryModuleIsCovered fails if a node can create tables with a module that tableKinds lacks.
func TestEveryModuleIsCovered(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	modules, err := sqldb.QueryTexts(t.Context(), sqldb.Cluster{Client: c}, "SELECT name FROM pragma_module_list ORDER BY 1")
	if err != nil {
		t.Fatal(err)
	}
	modules = slices.DeleteFunc(modules, func(module string) bool {
		_, err := c.Exec(t.Context(), "CREATE VIRTUAL TABLE with_"+module+" USING "+module)
		return errors.Is(err, client.ErrSQLite) && strings.Contains(err.Error(), "no such module")
	})
	expectText(t, strings.Join(modules, " "), "fts5 fts5vocab geopoly rtree rtree_i32")
}

// contentlessDump is how the sqlite3 shell dumps the database of TestContentlessSources.
const contentlessDump = `PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
PRAGMA writable_schema=ON;
INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','f','f',0,'CREATE VIRTUAL TABLE f USING fts5(a, content='''')');
CREATE TABLE IF NOT EXISTS 'f_data'(id INTEGER PRIMARY KEY, block BLOB);
INSERT INTO f_data VALUES(1,X'0101');
INSERT INTO f_data VALUES(10,X'000000000101010001010101');
INSERT INTO f_data VALUES(137438953473,X'0000000c04306f6e6501020204');
CREATE TABLE IF NOT EXISTS 'f_idx'(segid, term, pgno, PRIMARY KEY(segid, term)) WITHOUT ROWID;
INSERT INTO f_idx VALUES(1,X'',2);
CREATE TABLE IF NOT EXISTS 'f_docsize'(id INTEGER PRIMARY KEY, sz BLOB);
INSERT INTO f_docsize VALUES(1,X'01');
CREATE TABLE IF NOT EXISTS 'f_config'(k PRIMARY KEY, v) WITHOUT ROWID;
INSERT INTO f_config VALUES('version',4);
CREATE TABLE t (a);
INSERT INTO t VALUES(7);
PRAGMA writable_schema=OFF;
COMMIT;
`

// TestContentlessSources checks that a contentless table gets its rows from a source that has their text, and is named
// otherwise.
func TestContentlessSources(t *testing.T) {
	t.Parallel()
	const script = `CREATE VIRTUAL TABLE f USING fts5(a, content=''); INSERT INTO f VALUES ('one');
		CREATE TABLE t (a); INSERT INTO t VALUES (7);`
	const named = "except for the rows of sql/f:"
	c := startSQL(t)
	for _, tt := range []struct{ text, want, message string }{
		{script, "[7 1]", ""},
		{sqliteBytes(t, script), "[7 0]", named},
		{contentlessDump, "[7 0]", named},
	} {
		dropAll(t, c)
		if _, report := importText(t, c, "sql", "a.sql", tt.text, Import{}); !mentions(report, tt.message) {
			t.Errorf("the report is %q, want %q", report, tt.message)
		}
		expectText(t, selectText(t, c, "SELECT a, (SELECT count(*) FROM f('one')) FROM t"), tt.want)
	}
}

// TestFinalComments checks that a comment at the end of a definition does not swallow the next statement of a dump.
func TestFinalComments(t *testing.T) {
	t.Parallel()
	from, to := startSQL(t), startSQL(t)
	for _, sql := range []string{
		"CREATE TABLE t (a ANY) STRICT -- why", "CREATE INDEX i ON t (a) /* why", "CREATE VIEW v AS SELECT '--' -- why\n",
	} {
		if _, err := from.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	copyThrough(t, from, "sql", to, "sql", formats.SQL)
	expectText(t, selectText(t, to, "SELECT * FROM v LEFT JOIN t INDEXED BY i"), `["--" null]`)
}

// TestDumpWithVocabularyRows imports a dump that release 0.8.0 has written.
func TestDumpWithVocabularyRows(t *testing.T) {
	t.Parallel()
	const dump = `PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE VIRTUAL TABLE f USING fts5(a);
CREATE VIRTUAL TABLE v USING fts5vocab(f,row);
INSERT INTO "f"("rowid","a") VALUES(1,'one one');
INSERT INTO "v"("term","doc","cnt") VALUES('one',1,2);
COMMIT;
`
	c := startSQL(t)
	for _, im := range []Import{{}, {limits: inSteps}, {SkipExisting: true}} {
		dropAll(t, c)
		if _, report := importText(t, c, "sql", "a.sql", dump, im); report != "" {
			t.Fatal(report)
		}
		expectText(t, selectText(t, c, "SELECT * FROM v"), `["one" 1 2]`)
	}
}
