package transfer

import (
	"strings"
	"testing"
)

// TestMissingExtensions checks that a file is refused with the names of all objects that cannot be created.
func TestMissingExtensions(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	extend := strings.NewReplacer("NOCASE", "custom", "lower(", "shout(", "USING rtree", "USING other").Replace
	file := extend(sqliteBytes(t, `
		CREATE TABLE tags (t TEXT PRIMARY KEY COLLATE NOCASE) WITHOUT ROWID;
		CREATE TABLE plain (a);
		CREATE INDEX loud ON plain (lower(a));
		CREATE VIRTUAL TABLE boxes USING rtree (id, x, y)`))
	mustRun(t, c, "CREATE TABLE tags (t TEXT PRIMARY KEY)")
	for _, im := range []Import{{}, {SkipExisting: true}} {
		_, report := importText(t, c, "sql", "a.db", file, im)
		const want = "error: the table tags cannot be imported (no such collation sequence: custom); " +
			"the index loud cannot be imported (no such function: shout); " +
			"the table boxes cannot be imported (no such module: other)"
		if !mentions(report, want) {
			t.Error(report)
		}
	}
	expectText(t, selectText(t, c, "SELECT name FROM sqlite_schema WHERE type = 'table'"), `["tags"]`)

	_, report := importText(t, c, "sql", "a.sql", "CREATE TABLE words (w COLLATE custom);", Import{})
	if !mentions(report, "line 1: CREATE TABLE words") || !mentions(report, "error: ") {
		t.Error(report)
	}

	// A merge into an existing table needs only the rows.
	mustRun(t, c, "CREATE TABLE names (id INTEGER PRIMARY KEY, name)")
	file = extend(sqliteBytes(t,
		"CREATE TABLE names (id INTEGER PRIMARY KEY, name CHECK (lower(name) <> '')); INSERT INTO names VALUES (1, 'a')"))
	if done, report := importText(t, c, "sql", "a.db", file, Import{SkipExisting: true}); done.Written != 1 || report != "" {
		t.Errorf("%+v\n%s", done, report)
	}
}

// TestUnusableObjects checks that every way to import a schema warns about exactly the new objects that call
// an unknown function.
func TestUnusableObjects(t *testing.T) {
	t.Parallel()
	const script = `
		CREATE TABLE t (a DEFAULT (fresh()), b);
		CREATE VIEW loud AS SELECT shout(a) FROM t;
		CREATE VIEW fine AS SELECT sqrt(value), b REGEXP 'x' FROM t, generate_series(1, 2);
		CREATE TRIGGER added AFTER INSERT ON t BEGIN SELECT notify(); END;
		CREATE TRIGGER harmless AFTER INSERT ON t BEGIN SELECT 1; END;
		CREATE TRIGGER changed AFTER UPDATE OF b ON t WHEN allowed() BEGIN SELECT 1; END;
		CREATE TRIGGER removed INSTEAD OF DELETE ON fine BEGIN SELECT audit(); END;`
	want := "table t: unknown function: fresh()\nview loud: no such function: shout\n" +
		"trigger added: no such function: notify\ntrigger changed: no such function: allowed\n" +
		"trigger removed: no such function: audit\n"
	shorten := strings.NewReplacer("warning: the ", "", " is imported, but statements that use it can fail", "").Replace
	c := startSQL(t)
	for name, content := range map[string]string{
		"file.db":       sqliteBytes(t, script),
		"dump.sql":      script,
		"migration.sql": "DELETE FROM earlier;" + script,
	} {
		dropAll(t, c)
		mustRun(t, c, "CREATE TABLE earlier (a DEFAULT (gone()))")
		_, report := importText(t, c, "sql", name, content, Import{})
		if shorten(report) != want {
			t.Errorf("%s:\n%s", name, report)
		}
	}
}
