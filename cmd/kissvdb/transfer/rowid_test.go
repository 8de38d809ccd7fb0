package transfer

import (
	"regexp"
	"strings"
	"testing"
)

// TestDumpHasOnlyNeededRowids checks which dumps have rowids, and that the rows of the others can be appended to a table.
func TestDumpHasOnlyNeededRowids(t *testing.T) {
	t.Parallel()
	const (
		keyed   = "CREATE TABLE T (a TEXT PRIMARY KEY);"
		keyless = "CREATE TABLE T (a TEXT);"
		rows    = "INSERT INTO t VALUES ('a'), ('b'), ('c'); DELETE FROM t WHERE a = 'a';"
	)
	definitions := regexp.MustCompile(`(?m)^CREATE .*$`)
	c := startSQL(t)
	for _, tt := range []struct {
		name, from, schema string
		needed             bool
	}{
		{"table", "sql/t", keyed, false},
		{"table without a key", "sql/t", keyless, false},
		{"table beside an R*Tree", "sql/t", keyed + "CREATE VIRTUAL TABLE r USING rtree(id, x, y);", false},
		{"content", "sql/t", keyed + "CREATE VIRTUAL TABLE f USING fts5(a, content=T);", true},
		{"view", "sql/t", keyed + `CREATE VIEW v AS SELECT OID FROM "T";`, true},
		{"trigger", "sql/t", keyed + "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT new.rowid; END;", true},
		{"database", "sql", keyed, false},
		{"database without a key", "sql", keyless, true},
		{"database with an R*Tree", "sql", keyed + "CREATE VIRTUAL TABLE r USING rtree(id, x, y);", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dropAll(t, c)
			mustRun(t, c, tt.schema+rows)
			dump, report := exportText(t, Export{Client: c, From: tt.from, Format: "sql"})
			if strings.Contains(dump, `("rowid",`) != tt.needed || report != "" {
				t.Fatalf("the dump is %s%s", dump, report)
			}
			if tt.needed {
				return
			}
			mustRun(t, c, "DELETE FROM t; INSERT INTO t VALUES ('x'), ('y'), ('z');")
			_, report = importText(t, c, "sql", "a.sql", definitions.ReplaceAllString(dump, ""), Import{})
			expectText(t, report+selectText(t, c, "SELECT count(*) FROM t"), "[5]")
		})
	}
}
