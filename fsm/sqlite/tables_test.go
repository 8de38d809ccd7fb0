package sqlite_test

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestTables checks the rows and tables that events list, both in the current record format and, where the
// result differs, in format 3.
func TestTables(t *testing.T) {
	t.Parallel()
	current, legacy := newReplica(t, ""), newReplica(t, "")
	legacy.format = record.FormatCaptureRowChanges
	for _, test := range []struct{ sql, want, legacy string }{
		{"CREATE TABLE fresh(x); INSERT INTO fresh VALUES (1)", "+fresh1 [fresh]", ""},
		{"ALTER TABLE fresh RENAME TO price", "[fresh price]", "[fresh]"},
		{`/* a */ alter table main . [PRICE] rename to "Old ""one""" -- b`, `[Old "one" price]`, "[price]"},
		{`ALTER TABLE 'old "one"' RENAME TO'price'`, `[Old "one" price]`, `[Old "one"]`},
		{"ALTER TABLE price RENAME x TO rename", "[price]", ""},
		{"ALTER TABLE price RENAME COLUMN rename TO x", "[price]", ""},
		{"CREATE INDEX i ON price(x); CREATE TRIGGER g AFTER UPDATE ON price BEGIN SELECT 1; END", "[]", ""},
		{"CREATE TABLE new(x); INSERT INTO new SELECT * FROM price; DROP TABLE price; ALTER TABLE new RENAME TO price", "+new1 [new price]", ""},
		{"ALTER TABLE price RENAME TO old; CREATE TABLE price AS SELECT * FROM old; DROP TABLE old", "[old price]", ""},
		// Temporary tables.
		{`CREATE TABLE Tmp AS SELECT * FROM price; DELETE FROM price; INSERT INTO price SELECT * FROM tmp; DROP TABLE IF EXISTS main."TMP"`,
			"-price1 +price1 [price]", "-price1 +price1 [Tmp price]"},
		{"CREATE TABLE tmp(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO tmp VALUES (1); ALTER TABLE tmp ADD y; DELETE FROM tmp; DROP TABLE tmp",
			"[]", "+tmp1 -tmp1 [tmp]"},
		{"CREATE VIRTUAL TABLE tmp USING fts5(x); INSERT INTO tmp VALUES ('a'); DROP TABLE tmp", "[]", "[tmp]"},
		{"CREATE TABLE t(x); INSERT INTO t VALUES (1); DROP TABLE t; CREATE TABLE t(x); INSERT INTO t(rowid) VALUES (2)", "+t2 [t]", "+t1 +t2 [t]"},
		{"CREATE TABLE IF NOT EXISTS t(x); INSERT INTO t VALUES (1); DROP TABLE t", "+t3 [t]", ""},
		{"DROP TABLE price; CREATE TABLE price(x); DROP TABLE price", "[price]", ""},
		{"CREATE TABLE a(x); ALTER TABLE a RENAME TO b; DROP TABLE IF EXISTS a", "[a b]", "[a]"},
		// These cases cover shadow tables and SQLite's internal tables.
		{"CREATE VIRTUAL TABLE my_box USING rtree(id, a, b)", "[]", ""},
		{"INSERT INTO my_box VALUES (1, 2, 3)", "[my_box]", "+my_box_rowid1 -my_box_node1 +my_box_node1 [my_box my_box_node my_box_rowid]"},
		{"ALTER TABLE my_box RENAME TO box", "[box my_box]", "[my_box]"},
		{"CREATE TABLE box_data(x)", "[]", ""},
		{"INSERT INTO box_data SELECT id FROM box", "+box_data1 [box_data]", ""},
		{"DROP TABLE box", "[box]", ""},
		{"CREATE VIRTUAL TABLE Étude USING fts5(x)", "[]", ""},
		{"INSERT INTO Étude VALUES ('a')", "[Étude]", "[]"},
		{"ALTER TABLE Étude RENAME TO words", "[words Étude]", "[Étude]"},
		{"ANALYZE; DROP TABLE sqlite_stat1", "[]", "[sqlite_stat1]"},
	} {
		if test.legacy == "" {
			test.legacy = test.want
		}
		var statements []record.SQLStatement
		for text := range strings.SplitSeq(strings.ReplaceAll(test.sql, "; END", ";END"), "; ") {
			statements = append(statements, stmt(text))
		}
		for r, want := range map[*replica]string{current: test.want, legacy: test.legacy} {
			r.must(rec(statements...))
			if got := formatChanges(r.change.Events[0].Changes); got != want {
				t.Errorf("format %d: %s\ngot  %s\nwant %s", r.format, test.sql, got, want)
			}
		}
	}
}

// TestTemporaryRowsAreNotCounted checks that the rows of temporary tables do not count toward the limit of
// rows in an event.
func TestTemporaryRowsAreNotCounted(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "")
	r.must(sql("CREATE TABLE t(x)"))
	r.must(rec(stmt("CREATE TABLE tmp(x)"), stmt("INSERT INTO tmp SELECT value FROM generate_series(1, 1200)"),
		stmt("INSERT INTO t SELECT sum(x) FROM tmp"), stmt("DROP TABLE tmp")))
	if got := formatChanges(r.change.Events[0].Changes); got != "+t1 [t]" {
		t.Error(got)
	}
}
