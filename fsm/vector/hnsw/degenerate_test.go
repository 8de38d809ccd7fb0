package hnsw

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// filledCorpus returns a corpus of count rows that fill generates.
func filledCorpus(count, dim int, fill func(row int, vector []float32)) *corpus {
	w := &corpus{base: newTable(count, dim), queries: newTable(3, dim)}
	for row := range count {
		fill(row, w.base.at(row)[:dim])
	}
	random := rand.New(rand.NewPCG(2, 2))
	for i := range w.queries.Len() {
		gaussian(random, w.queries.at(i)[:dim], 1)
	}
	return w
}

func sortedByCluster(count int) *corpus {
	sorted := cosineCorpus(12, count, 16)
	order := rowNumbers(0, count)
	slices.SortFunc(order, func(x, y uint32) int { return cmp.Compare(sorted.cluster[x], sorted.cluster[y]) })
	w := filledCorpus(count, 16, func(row int, vector []float32) {
		scale := sorted.base.Scale(order[row])
		for j := range vector {
			vector[j] = sorted.base.at(int(order[row]))[j] * scale
		}
	})
	w.queries = sorted.queries
	return w
}

// TestDegenerate builds graphs over degenerate rows. Every row must be in the graph once and
// be found by a scan, and searches must return results.
func TestDegenerate(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	for name, w := range map[string]*corpus{
		"identical": filledCorpus(size(4000), 8, func(_ int, v []float32) { fillFloats(v, .3) }),
		"zero":      filledCorpus(size(4000), 8, func(int, []float32) {}),
		"half zero": filledCorpus(size(2000), 8, func(row int, v []float32) {
			if row%2 == 1 {
				gaussian(random, v, 1)
			}
		}),
		"few of each": filledCorpus(size(2000), 8, func(row int, v []float32) { v[row%7], v[row%3] = 1, -1 }),
		"sorted":      sortedByCluster(size(4000)),
		"dim 1":       filledCorpus(size(500), 1, func(row int, v []float32) { v[0] = float32(row) }),
		"dim 1 signs": filledCorpus(size(500), 1, func(row int, v []float32) { v[0] = float32(row%2*2 - 1) }),
		"dim 3":       filledCorpus(size(1000), 3, func(_ int, v []float32) { gaussian(random, v, 1) }),
		"line":        filledCorpus(size(1000), 5, func(row int, v []float32) { fillFloats(v, float32(row)/100) }),
		"one row":     filledCorpus(1, 5, func(_ int, v []float32) { v[2] = 2 }),
		"two rows":    filledCorpus(2, 5, func(row int, v []float32) { v[row] = 2 }),
		"no rows":     filledCorpus(0, 5, nil),
		"tiny":        filledCorpus(size(300), 5, func(_ int, v []float32) { gaussian(random, v, 1e-20) }),
		"huge":        filledCorpus(size(300), 5, func(_ int, v []float32) { gaussian(random, v, 1e15) }),
		"subnormal":   filledCorpus(size(300), 5, func(row int, v []float32) { v[0] = math.SmallestNonzeroFloat32 * float32(row) }),
	} {
		for _, metric := range []sq8.Metric{sq8.Dot, sq8.Cosine, sq8.Euclidean} {
			t.Run(fmt.Sprintf("%s metric=%d", name, metric), func(t *testing.T) { testDegenerate(t, w, metric) })
		}
	}
}

func fillFloats(v []float32, x float32) {
	for j := range v {
		v[j] = x
	}
}

func testDegenerate(t *testing.T, w *corpus, metric sq8.Metric) {
	p := Params{Dim: w.base.dim, Metric: metric, M: 8, EfConstruction: 60, Seed: 3}
	all := rowNumbers(0, w.base.Len())
	once := mustBuild(t, p, nil, all, w.base, Workers{Count: 2})
	part := mustBuild(t, p, nil, all[:len(all)/3], w.base, Workers{Count: 2})
	for _, g := range []*Graph{once, mustBuild(t, p, part, all[len(all)/3:], w.base, Workers{Count: 2})} {
		checkRows(t, g, all)
		for i := range w.queries.Len() {
			query := w.queries.at(i)
			if found := g.ScanAll(query, nil, len(all), nil); len(found) != g.Len() {
				t.Errorf("%d of %d rows found by a scan", len(found), g.Len())
			}
			for _, admit := range []func(uint32) bool{nil, func(row uint32) bool { return row%4 == 1 }} {
				found, done := g.Search(&Search{Vector: query, Ef: 50, Admit: admit}, nil)
				checkFound(t, found, 50, admit)
				if !done || len(found) < min(4, g.Len()/8) {
					t.Errorf("%d found, done %t, filter %t", len(found), done, admit != nil)
				}
			}
		}
	}
}

// TestSortedRows checks the recall of a graph whose rows are sorted by cluster.
func TestSortedRows(t *testing.T) {
	t.Parallel()
	w := sortedByCluster(size(4000))
	w.metric = sq8.Cosine
	if recall := w.recall(w.build(t), 64, topK); recall < .95 {
		t.Errorf("recall %.4f", recall)
	}
}

// TestDuplicates searches for a vector of which the graph has 1,000 copies. The search must return as many
// copies as Search.Ef allows, and a filtered search must return every row that the filter accepts.
func TestDuplicates(t *testing.T) {
	t.Parallel()
	w := filledCorpus(3000, 8, func(row int, v []float32) { v[row%3] = 1 })
	p := Params{Dim: 8, Metric: sq8.Cosine, Seed: 3}
	g := mustBuild(t, p, nil, rowNumbers(0, 1500), w.base, Workers{})
	g = mustBuild(t, p, g, rowNumbers(1500, 1500), w.base, Workers{Count: 2})
	query := w.base.at(1)
	for _, ef := range []int{10, 1000, 1500} {
		found, done := g.Search(&Search{Vector: query, Ef: ef}, nil)
		checkFound(t, found, ef, nil)
		same := 0
		for _, c := range found {
			if c.Row%3 == 1 {
				same++
			}
		}
		if !done || len(found) != ef || same != min(ef, 1000) {
			t.Errorf("%d found, %d of them the same as the query", len(found), same)
		}
	}
	admit := func(row uint32) bool { return row%100 == 1 }
	found, _ := g.Search(&Search{Vector: query, Ef: 40, Admit: admit}, nil)
	checkFound(t, found, 40, admit)
	if len(found) != 30 {
		t.Errorf("%d of 30 found", len(found))
	}
}

// TestOutliers puts a few rows of enormous norm among unit vectors. These rows must be reported by
// Graph.Outliers, and the recall for the other rows must stay high.
func TestOutliers(t *testing.T) {
	t.Parallel()
	// The quantizer leaves at most one row in a thousand out of its range, so the huge rows must be rarer
	// than that.
	count, far := 4100, []uint32{17, 500, 3001}
	if testing.Short() {
		count, far = 1100, far[:1]
	}
	w := cosineCorpus(13, count, 8)
	w.metric = sq8.Dot
	for row := range count {
		for j := range w.base.dim {
			w.base.at(row)[j] *= w.base.Scale(uint32(row))
		}
	}
	w.base.scales = nil
	for i, row := range far {
		fillFloats(w.base.at(int(row))[:8], float32(1-2*(i%2))*1e12)
	}
	isFar := func(row uint32) bool { return slices.Contains(far, row) }
	all := rowNumbers(0, count)
	first := max(count/2, 1050)
	half := mustBuild(t, w.params(), nil, all[:first], w.base, Workers{Count: 2})
	for name, g := range map[string]*Graph{
		"at once":  w.build(t),
		"in steps": mustBuild(t, w.params(), half, all[first:], w.base, Workers{Count: 2}),
	} {
		checkRows(t, g, all)
		for _, row := range far {
			if !slices.Contains(g.Outliers(), row) {
				t.Errorf("%s: row %d is not an outlier", name, row)
			}
		}
		if !slices.IsSorted(g.Outliers()) || len(g.Outliers()) > 20 {
			t.Errorf("%s: outliers %v", name, g.Outliers())
		}
		hits, of := 0, 0
		for i := range w.queries.Len() {
			found, _ := g.Search(&Search{Vector: w.queries.at(i), Ef: 64}, nil)
			h, n := w.base.hits(g, w.queries.at(i), func(row uint32) bool { return !isFar(row) }, topK, found)
			hits, of = hits+h, of+n
		}
		if float64(hits) < .95*float64(of) {
			t.Errorf("%s: %d of %d found", name, hits, of)
		}
	}
}
