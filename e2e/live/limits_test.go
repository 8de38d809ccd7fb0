package live

import (
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
)

// TestLimits checks that the history predicts the limits of a live query to the row and to the byte. Generated queries
// seldom reach them.
func TestLimits(t *testing.T) {
	t.Parallel()
	r := startEmpty(t, 1, inMemory)
	r.must(r.writeBatch(r.db, []string{"CREATE TABLE sizes AS SELECT 0 AS first, 0 AS second, 0 AS count, 0 AS value"}))
	for _, sql := range []string{
		"SELECT '<ä' || substr(hex(zeroblob(first)), first + 1) AS a FROM sizes",
		"SELECT substr(hex(zeroblob(second)), second + 1) AS b FROM sizes",
		"SELECT 1 AS c FROM sizes, generate_series(1, count)",
		"SELECT length(randomblob(value)) FROM sizes",
	} {
		r.queries = append(r.queries, query{Statement: client.Statement{SQL: sql}})
	}
	r.observe()
	const frames = len(`{"rows":[{"a":"<ä"}],"columns":["a"]}` + `{"rows":[{"b":""}],"columns":["b"]}`)
	for _, c := range []struct {
		name        string
		queries     []int
		column      string
		fits, fails int
		want        string // the failure of the last query
	}{
		{"bytes of two results", []int{0, 1}, "first", maxBytes - frames, maxBytes - frames + 1, tooLarge},
		{"rows", []int{2}, "count", 10_000, 10_001, tooLarge},
		{"one value", []int{3}, "value", 10, 2_000_000_000, "string or blob too big"},
	} {
		s := r.subscribe(1)
		s.picked = c.queries
		resize := func(n int) string {
			r.tracef("-- %s: %d", c.name, n)
			_, err := r.db.Exec(t.Context(), "UPDATE sizes SET "+c.column+" = ?", n)
			r.must(err)
			r.observe()
			s.catchUp()
			return r.history.latest().forConnection(c.queries)[len(c.queries)-1].failure
		}
		if got := resize(c.fits); got != "" {
			t.Errorf("%s: %d fails: %s", c.name, c.fits, got)
		}
		if got := resize(c.fails); got != c.want {
			t.Errorf("%s: %d fails with %q, want %q", c.name, c.fails, got, c.want)
		}
		if s.open() == nil {
			t.Errorf("%s: the node accepts another connection", c.name)
		}
		resize(0)
		s.close()
	}
}
