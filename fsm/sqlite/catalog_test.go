package sqlite_test

import (
	"strings"
	"testing"
)

func TestCatalogHidesTheReplayLog(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t(a, b)"), sql("CREATE VIEW v AS SELECT name FROM sqlite_schema"))
	for query, want := range map[string]string{
		"SELECT name FROM sqlite_master":                                            "t v",
		"SELECT count(*) FROM main.SQLITE_SCHEMA":                                   "2",
		`SELECT m.rowid, m.* FROM "sqlite_master" m LIMIT 1`:                        "2|table|t|t|3|CREATE TABLE t(a, b)",
		"SELECT * FROM v":                                                           "t v",
		"SELECT 1 FROM sqlite_master a JOIN sqlite_schema USING (name)":             "1 1",
		"SELECT c.name FROM sqlite_master m, pragma_table_xinfo(m.name) c":          "a b name",
		"SELECT name FROM pragma_table_list WHERE schema = 'main' ORDER BY 1":       "sqlite_schema t v",
		"SELECT l.ncol FROM sqlite_master m, pragma_table_list(upper(m.name)) l":    "2 1",
		"SELECT * FROM pragma_table_list('_kissvdb')":                               "",
		"SELECT * FROM pragma_table_info('_kissvdb')":                               "",
		"PRAGMA table_info(_kissvdb)":                                               "",
		"PRAGMA main.table_list(_kissvdb)":                                          "",
		"PRAGMA table_list(t)":                                                      "main|t|table|2|0|0",
		"pragma database_list;":                                                     "0|main|",
		"SELECT name, file FROM pragma_database_list() WHERE name <> 'temp'":        "main|",
		"PRAGMA main.database_list":                                                 "0|main|",
		"PRAGMA integrity_check":                                                    "ok",
		"SELECT count(*) FROM temp.sqlite_master":                                   "0",
		"SELECT sqlite_master.name FROM sqlite_schema WHERE sqlite_schema.name='t'": "t",
	} {
		for range 2 {
			if got, err := r.query(t.Context(), query); strings.ReplaceAll(got, "\n", " ") != want || err != nil {
				t.Errorf("%s: got %q, %v, want %q", query, got, err, want)
			}
		}
	}
	// The replay log must stay hidden from this query too, although SQLite would normally recompile it once
	// its parameters are bound.
	if got, err := r.query(t.Context(), "SELECT name FROM sqlite_master WHERE name LIKE ? LIMIT ?", "%", 1); got != "t" {
		t.Errorf("with parameters: %q, %v", got, err)
	}
}

// TestCatalogInWrites checks that the replay log is hidden from writes too, except in older record formats,
// whose results must not change.
func TestCatalogInWrites(t *testing.T) {
	t.Parallel()
	r := newReplica(t, "")
	r.must(
		sql("CREATE TABLE copy(type TEXT, name TEXT, tbl_name TEXT, rootpage INT, sql TEXT)"), sql("CREATE TABLE t(a)"),
		sql("CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO copy(name) SELECT name FROM sqlite_master; END"),
	)
	for _, r.format = range []uint64{r.format, releasedFormat, r.format} {
		want := "0"
		if r.format == releasedFormat {
			want = "1"
		}
		for _, fill := range [][][]byte{
			{sql("INSERT INTO copy SELECT * FROM sqlite_master")},
			{sql("INSERT INTO t VALUES (1)")},
			{sql("DROP TABLE copy"), sql("CREATE TABLE IF NOT EXISTS main.copy AS SELECT * FROM sqlite_schema LIMIT ?", 9)},
		} {
			r.must(append([][]byte{sql("DELETE FROM copy")}, fill...)...)
			got, err := r.query(t.Context(), "SELECT sum(name = '_kissvdb'), count(*) > 1, count(rootpage) FROM copy")
			if got != want+"|1|0" && r.format != releasedFormat || got[:1] != want || err != nil {
				t.Errorf("format %d, %q: got %s, %v", r.format, fill, got, err)
			}
		}
	}
}
