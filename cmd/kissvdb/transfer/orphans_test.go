package transfer

import (
	"fmt"
	"io"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldump"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// TestKeepOrphans checks each way of importing SQL rows: the refusal of an orphan names the option, the option imports
// the orphan, and a migration works afterwards.
func TestKeepOrphans(t *testing.T) {
	t.Parallel()
	const (
		schema    = "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p);"
		cycle     = "CREATE TABLE p(id INTEGER PRIMARY KEY REFERENCES c(p)); CREATE TABLE c(p UNIQUE REFERENCES p);"
		orphan    = "INSERT INTO c VALUES(9);"
		migration = `PRAGMA foreign_keys=OFF; CREATE TABLE d(p UNIQUE REFERENCES p, n); INSERT INTO d SELECT p, 1 FROM c;
			DROP TABLE c; ALTER TABLE d RENAME TO c; PRAGMA foreign_keys=ON`
	)
	for name, tt := range map[string]struct {
		existing, into, file, content string
		merge                         bool
	}{
		"file":           {"", "sql", "a.db", sqliteBytes(t, schema+orphan), false},
		"file in parts":  {"", "sql", "a.db", sqliteBytes(t, schema+orphan+largeTable()), false},
		"cycle in parts": {"", "sql", "a.db", sqliteBytes(t, cycle+orphan+largeTable()), false},
		"dump":           {"", "sql", "a.sql", schema + orphan, false},
		"script":         {schema, "sql", "a.sql", "BEGIN;" + orphan + "COMMIT;", false},
		"merge":          {schema, "sql", "a.sql", schema + orphan, true},
		"merged cycle":   {"", "sql", "a.sql", cycle + orphan, true},
		"table":          {schema, "sql/c", "a.csv", "p\n9\n", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			strict, c := startSQL(t), startSQL(t)
			if tt.existing != "" {
				mustRun(t, strict, tt.existing)
				mustRun(t, c, tt.existing)
			}
			_, report := importText(t, strict, tt.into, tt.file, tt.content, Import{SkipExisting: tt.merge})
			if !mentions(report, "--keep-orphans") {
				t.Errorf("the refusal does not name the option: %s", report)
			}
			_, report = importText(t, c, tt.into, tt.file, tt.content, Import{SkipExisting: tt.merge, KeepOrphans: true})
			expectText(t, report, "")
			mustRun(t, c, migration)
			expectText(t, selectText(t, c, "SELECT * FROM c"), "[9 1]")
			if _, err := c.Script(t.Context(), "INSERT INTO c VALUES(8, 1)", nil); !sqltext.IsKeyError(err) {
				t.Errorf("a new orphan: %v", err)
			}
		})
	}
}

// largeTable returns a statement whose table makes an import need several requests.
func largeTable() string {
	return fmt.Sprintf("CREATE TABLE large AS SELECT zeroblob(%d) AS b FROM json_each('[1,2,3,4,5,6,7,8,9,10]');", sqldump.MaxDump/20)
}

// TestResumeKeepingOrphans checks that an import that an orphan has ended can be resumed with the option.
func TestResumeKeepingOrphans(t *testing.T) {
	t.Parallel()
	const ring = "CREATE TABLE r(id INTEGER PRIMARY KEY, next REFERENCES r); INSERT INTO r VALUES(1, 2), (2, 9);"
	file := writeFile(t, "a.db", sqliteBytes(t, ring+largeTable()))
	im := Import{Client: startSQL(t), Into: "sql", File: file, Report: io.Discard}
	if _, err := im.Run(t.Context()); !sqltext.IsKeyError(err) {
		t.Fatal(err)
	}
	im.Resume, im.KeepOrphans = true, true
	if _, err := im.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectText(t, selectText(t, im.Client, "SELECT * FROM r"), "[1 2][2 9]")
}

// TestAddRejectedOrphans checks that a second import adds exactly the rejected rows to a table without a primary key.
func TestAddRejectedOrphans(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	file := sqliteBytes(t, `CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES(1), (2);
		CREATE TABLE c(p REFERENCES p); INSERT INTO c VALUES(9), (1), (2);`+largeTable())
	importText(t, c, "sql", "a.db", file, Import{})
	expectText(t, selectText(t, c, "SELECT rowid, p FROM c"), "[2 1][3 2]")
	importText(t, c, "sql", "a.db", file, Import{SkipExisting: true, KeepOrphans: true})
	expectText(t, selectText(t, c, "SELECT rowid, p FROM c"), "[1 9][2 1][3 2]")
}

// TestMergeOrphansOfDroppedTable merges a table whose foreign key references a table that exists nowhere.
func TestMergeOrphansOfDroppedTable(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	file := sqliteBytes(t, "CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES gone); INSERT INTO c VALUES(1, 9)")
	for _, merge := range []bool{false, true} {
		if _, report := importText(t, c, "sql", "a.db", file, Import{SkipExisting: merge}); !mentions(report, "--keep-orphans") {
			t.Errorf("the refusal does not name the option: %s", report)
		}
	}
	_, report := importText(t, c, "sql", "a.db", file, Import{SkipExisting: true, KeepOrphans: true})
	expectText(t, report, "")
	expectText(t, selectText(t, c, "SELECT * FROM c"), "[1 9]")
}
