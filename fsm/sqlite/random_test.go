package sqlite

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestColumnNamesHaveNoHistory copies a view whose later columns SQLite names randomly. Only one of two stores
// has used the view on its current connection.
func TestColumnNamesHaveNoHistory(t *testing.T) {
	t.Parallel()
	const use = "SELECT count(*) FROM v"
	for name, c := range map[string]struct {
		recordFormat uint64
		query        bool
	}{
		"write":          {recordFormat: record.Format},
		"earlier format": {recordFormat: record.FormatSQLLimits},
		"query":          {query: true},
	} {
		t.Run(name, func(t *testing.T) {
			compareTwins(t, 0, func(w *twin) {
				w.entry(1, "CREATE TABLE t(id); CREATE VIEW v AS SELECT * FROM t a, t b, t c, t d, t e, t f, t g")
				w.begin(2)
				if c.recordFormat != 0 {
					w.change.Format = c.recordFormat
					w.script(2, use)
				}
				w.end(2)
				w.begin(3)
				if c.query {
					w.script(3, "INSERT INTO t VALUES(1)")
					w.must(w.query(use))
				}
				w.script(3, "CREATE TABLE r AS SELECT * FROM v; SELECT sql FROM sqlite_schema")
				w.end(3)
			})
		})
	}
}

// TestColumnNamesNeverChange checks the names that records store, and that queries return the same names. The name
// of the first column collides with the name that the last column would otherwise get.
func TestColumnNamesNeverChange(t *testing.T) {
	t.Parallel()
	const want = "x:2551737917 x x:1 x:2 x:3 x:4 x:2812643840 x:122623452"
	const sql = `SELECT * FROM (SELECT 0 "x:2551737917", 0 x, 0 x, 0 x, 0 x, 0 x, 0 x, 0 x)`
	w := openTwin(t, "", false)
	w.begin(1)
	written, err := w.runner.Exec(&w.change, 1, execStep(sql).Exec)
	w.must(err)
	w.end(1)
	r, err := w.Queries.view(true)
	w.must(err)
	defer r.Close()
	read, err := r.Query(t.Context(), &Query{SQLStatement: record.SQLStatement{SQL: []byte(sql)}})
	w.must(err)
	for _, names := range [][]string{written.SQL[0].Columns, read.Columns} {
		if got := strings.Join(names, " "); got != want {
			t.Errorf("the columns are %s, want %s", got, want)
		}
	}
}

// TestRowIDsIgnoreTheWAL inserts rows with random ids into stores that begin a new WAL at different rows.
func TestRowIDsIgnoreTheWAL(t *testing.T) {
	t.Parallel()
	for _, cachePages := range []int{10, 50, 5000} {
		w := openTwin(t, filepath.Join(t.TempDir(), "test.db"), false)
		w.entry(1, "CREATE TABLE t(x); INSERT INTO t(rowid) VALUES(9223372036854775807)")
		w.must(w.w.c.db.Exec(fmt.Sprintf("COMMIT; PRAGMA wal_checkpoint; PRAGMA cache_size=%d; BEGIN IMMEDIATE", cachePages)))
		w.entry(2, "INSERT INTO t SELECT zeroblob(3000) FROM generate_series(1, 200)")
		row, err := w.w.c.queryRow("SELECT count(*), sum(rowid % 1000000) FROM t")
		w.must(err)
		if got, want := fmt.Sprint(row), "[201 99693491]"; got != want {
			t.Errorf("with a cache of %d pages, the count and checksum of the row ids are %s, want %s", cachePages, got, want)
		}
	}
}

const drawValues = "SELECT random(), lower(hex(randomblob(11))), lower(hex(substr(randomblob(5000), -8)))"

func drawn(res record.SQLResult) string {
	row := res.Rows[0]
	return fmt.Sprintf("%d %s %s", row[0].Int, row[1].Bytes, row[2].Bytes)
}

// TestRandomValuesNeverChange checks the values that records store. The expected values were computed without Go, from
// the definitions of SplitMix64 and ChaCha8Rand. The last value lies beyond several changes of ChaCha8Rand's key.
func TestRandomValuesNeverChange(t *testing.T) {
	t.Parallel()
	const (
		splitMix = "7191089600892374487 1c663cf4d73c4c04022ab1 31b08821f9b63c6e"
		chaCha   = "-3701417973940385808 d1d843203afbf0c1de45a8 844a627bee6be3eb"
	)
	secret := record.Secret{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}
	w := openTwin(t, "", false)
	w.entry(1, "CREATE TABLE t(a)")
	for _, c := range []struct {
		format uint64
		secret record.Secret
		want   string
	}{
		{record.FormatSecrets, secret, chaCha},
		{record.FormatSecrets - 1, secret, splitMix},
		{record.FormatSecrets, record.Secret{}, splitMix},
		{record.FormatSecrets, secret, chaCha},
	} {
		x := record.NewSQLExec(record.SQLStatement{SQL: []byte(drawValues)})
		all, f, err := w.w.exec(operation{x: x, rules: rulesOf(c.format), seed: seed{c.secret, 7}})
		if f != nil || err != nil {
			t.Fatal(f, err)
		}
		if got := drawn(all.results[0]); got != c.want {
			t.Errorf("format %d, secret %x: the values are %s, want %s", c.format, c.secret, got, c.want)
		}
		w.must(w.query(drawValues))
	}
}

// TestQueriesDrawUnrelatedValues runs queries on a reader and on the writing connection. No value may repeat, or be the
// successor of another value in SplitMix64.
func TestQueriesDrawUnrelatedValues(t *testing.T) {
	t.Parallel()
	w := openTwin(t, "", false)
	w.entry(1, "CREATE TABLE t(a)")
	r, err := w.Queries.view(true)
	w.must(err)
	defer r.Close()
	q := &Query{SQLStatement: record.SQLStatement{SQL: []byte("SELECT random(), random()")}}
	seen := map[int64]bool{}
	for range 3 {
		read, err := r.Query(t.Context(), q)
		w.must(err)
		inTransaction, err := (&session{w: w.w}).query(t.Context(), w.Queries, q, w.must)
		w.must(err)
		for _, row := range [][]record.SQLValue{read.Rows[0], inTransaction.Rows[0]} {
			if seen[row[0].Int] || testenv.FollowsInSplitMix(uint64(row[0].Int), uint64(row[1].Int)) {
				t.Errorf("a query has drawn %d and %d", row[0].Int, row[1].Int)
			}
			seen[row[0].Int] = true
		}
	}
}
