package vector

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/filter"
)

// TestPlan pins the plans of some searches, so that the effects of a change to the costs are
// visible.
func TestPlan(t *testing.T) {
	t.Parallel()
	cases := []struct {
		dim, rows, matches int // zero matches means no filter
		q                  Query
		method             method
		walks              int
	}{
		{384, 100_000, 0, Query{K: 10}, approximateCodes, 1},
		{384, 100_000, 0, Query{K: 10, Exact: true}, filteredFloat32, 0},
		{384, 100_000, 0, Query{K: 10, Ef: 1000}, approximateCodes, 1},
		{384, 100_000, 0, Query{K: 5000}, approximateCodes, 0},
		{384, 100_000, 0, Query{K: 50_000}, exactFloat64, 0},
		{384, 5000, 0, Query{K: 10}, approximateCodes, 1},
		{384, 5000, 0, Query{K: 200}, approximateCodes, 0},
		{384, 1000, 0, Query{K: 10}, filteredFloat32, 0},
		{384, 100, 0, Query{K: 10}, exactFloat64, 0},
		{4, 100_000, 0, Query{K: 10}, filteredFloat32, 0},
		{16, 5000, 0, Query{K: 10}, filteredFloat32, 0},
		{1536, 1000, 0, Query{K: 10}, approximateCodes, 0},

		{384, 100_000, 100, Query{K: 10}, exactFloat64, 0},
		{384, 100_000, 1000, Query{K: 10}, approximateCodes, 0},
		{384, 100_000, 1000, Query{K: 10, Exact: true}, filteredFloat32, 0},
		{384, 100_000, 5000, Query{K: 10}, approximateCodes, 0},
		{384, 100_000, 10_000, Query{K: 10}, approximateCodes, 1},
		{384, 100_000, 50_000, Query{K: 10}, approximateCodes, 1},
		{384, 100_000, 99_000, Query{K: 10}, approximateCodes, 2},
		{384, 1_000_000, 10_000, Query{K: 10}, approximateCodes, 0},
		{384, 1_000_000, 50_000, Query{K: 10}, approximateCodes, 1},
	}
	for _, c := range cases {
		r := &Reader{table: newTable(c.dim, 1, nil), index: &index{}}
		r.rows, r.live = uint32(c.rows), uint64(c.rows)
		s := &search{reader: r, query: &c.q, count: c.rows}
		if c.matches > 0 {
			s.matches, s.count = filter.Bitmap{}, c.matches
		}
		method, walks := s.chooseMethod(c.q.K), 0
		if method == approximateCodes {
			walks = len(s.plan(c.rows, c.q.K))
		}
		if method != c.method || walks != c.walks {
			name := fmt.Sprintf("%d dimensions, %d of %d rows, %+v", c.dim, c.matches, c.rows, c.q)
			t.Errorf("%s: method %d with %d walks, want %d with %d", name, method, walks, c.method, c.walks)
		}
	}
}

// TestDeadRowsAreNotAFilter checks that a few deleted rows do not make a graph search as expensive as a
// filtered search. The first attempt must succeed, and must test only its results for deletion, not every
// row that it visits.
func TestDeadRowsAreNotAFilter(t *testing.T) {
	t.Parallel()
	r, s := openLarge(t), new(search)
	g := r.index.graphs[0]
	for row := range uint32(centers) {
		s.begin(r, &Query{Vector: valuesOf(r, row), K: 10})
		walk, lookups := s.plan(g.Len(), 10)[0], 0
		walk.Admit = func(row uint32) bool {
			lookups++
			return r.alive(row)
		}
		if _, done := g.Search(&walk, nil); !done || lookups > walk.Ef*5/4 {
			t.Fatalf("row %d: done is %v after %d lookups for %d candidates", row, done, lookups, walk.Ef)
		}
	}
}

// TestSearchInDeadCluster checks the recall of queries whose nearest rows are all dead.
func TestSearchInDeadCluster(t *testing.T) {
	t.Parallel()
	f := largeFixture
	f.graphs, f.dead = nil, 0
	r := f.reader(t, 5)
	// Reuse the shared fixture's graph, which was built from the same seed and thus the same vectors.
	r.index = openLarge(t).index
	const deadClusters = 10
	for row := range r.rows {
		if row%centers < deadClusters {
			r.markDead(row, 1)
			r.live--
		}
	}
	found := 0
	for row := range uint32(deadClusters) {
		q := &Query{Vector: valuesOf(r, row), K: 10, Ef: 32}
		got := nearest(t, r, q)
		checkHits(t, r, q, got)
		found += common(got, plainSearch(r, q))
	}
	checkRecall(t, map[string]float64{"": float64(found) / (10 * deadClusters)}, 0.97)
}
