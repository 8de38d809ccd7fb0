package sqlite_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// withWords creates the full-text table f, in which the word wN occurs in N of 700 rows.
func withWords(r *replica) *replica {
	r.must(
		sql("CREATE VIRTUAL TABLE f USING fts5(x, y)"),
		sql(`INSERT INTO f(x) SELECT (SELECT group_concat('w' || value, ' ') FROM generate_series(r.value, 360))
			FROM generate_series(1, 700) r`),
	)
	return r
}

const scoresOfWords = "SELECT (SELECT bm25(f, 2) FROM f('w360 w' || value) WHERE rowid = 1) FROM generate_series(1, 360)"

// TestModulesPortable compares the hashes that enter the stamps with fixed values. .ci/extended also runs the test
// on arm64.
func TestModulesPortable(t *testing.T) {
	t.Parallel()
	r := withWords(newReplica(t, ""))
	r.must(sql("CREATE TABLE t(x)"))
	var updates []record.SQLStatement
	for word := 1; word <= 360; word++ {
		updates = append(updates, stmt("UPDATE f SET y = 'z' WHERE f MATCH ? AND rowid = 1", fmt.Sprint("w", word)))
	}
	for _, c := range []struct {
		name  string
		write []byte
		want  uint64
	}{
		{"stored scores", sql("INSERT INTO t " + scoresOfWords), 0x1269564995daf14},
		{"hidden ranks", rec(updates...), 0xc92880a533ae12f0},
		{"polygons", sql(`INSERT INTO t VALUES (geopoly_regular(0, 0, 1e999, 4)), (geopoly_regular(0.1, 0.2, 0.3, 99)),
			(geopoly_xform('[[0,0],[1,0],[1,1],[0,0]]', 1e999, 0.1, 0.2, 0.3, 0, 0)), (geopoly_regular(0, 0, 0, 0))`), 0x3a9d5c066fdb35bd},
	} {
		r.must(c.write)
		if got := r.change.Events[0].Changes.Digest; got != c.want {
			t.Errorf("%s: the digest is %#x, want %#x", c.name, got, c.want)
		}
	}
}

// TestScoresMatchTheEngine compares the portable scores with the engine's own scores, which older records get, and
// with the scores of a query.
func TestScoresMatchTheEngine(t *testing.T) {
	t.Parallel()
	r := withWords(newReplica(t, ""))
	if read, err := r.query(t.Context(), scoresOfWords); read != r.rows(scoresOfWords) {
		t.Errorf("a query has other scores than a record; %v", err)
	}
	portable := r.must(sql(scoresOfWords))[0].SQL[0].Rows
	r.format = record.FormatSQLLimits
	for i, row := range r.must(sql(scoresOfWords))[0].SQL[0].Rows {
		if got, want := portable[i][0].Real, row[0].Real; want >= 0 || math.Abs(got/want-1) > 1e-15 {
			t.Errorf("the score of word %d is %v, want %v", i+1, got, want)
		}
	}
}
