package hnsw

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// TestEuclidean checks that the recall depends neither on the rows' distance from the origin nor on how
// much their norms differ. Each graph is built in two steps, and is encoded and decoded before it is
// searched.
func TestEuclidean(t *testing.T) {
	t.Parallel()
	const count, dim = 2000, 24
	anyNorm := func(random *rand.Rand) float32 { return float32(math.Pow(10, 8*random.Float64()-4)) }
	for name, change := range map[string]func(random *rand.Rand, row int) (factor, offset float32){
		"plain":              func(*rand.Rand, int) (float32, float32) { return 1, 0 },
		"far":                func(*rand.Rand, int) (float32, float32) { return 1, 1e5 },
		"tiny":               func(*rand.Rand, int) (float32, float32) { return 1e-30, 0 },
		"huge":               func(*rand.Rand, int) (float32, float32) { return 1e30, 0 },
		"any norm":           func(random *rand.Rand, _ int) (float32, float32) { return anyNorm(random), 0 },
		"any norm, positive": func(random *rand.Rand, _ int) (float32, float32) { f := anyNorm(random); return f, 3 * f },
		"some far":           func(_ *rand.Rand, row int) (float32, float32) { return 1, 1e12 * float32(row%100/99) },
		"drift":              func(_ *rand.Rand, row int) (float32, float32) { return 1, 1e4 * float32(min(1, row/(count/3+1))) },
	} {
		t.Run(name, func(t *testing.T) {
			w, random := newCorpus(40, count+50, dim), rand.New(rand.NewPCG(40, 2))
			for row := range w.base.Len() {
				factor, offset := change(random, row)
				for j, x := range w.base.at(row)[:dim] {
					w.base.at(row)[j] = x*factor + offset
				}
			}
			w.metric = sq8.Euclidean
			all := rowNumbers(0, count)
			part := mustBuild(t, w.params(), nil, all[:count/3], w.base, Workers{})
			file := encoded(t, mustBuild(t, w.params(), part, all[count/3:], w.base, Workers{}))
			g, err := Decode(bytes.NewReader(file), int64(len(file)), count)
			if err != nil {
				t.Fatal(err)
			}
			recall := euclideanRecall(g, w.base, count, 24)
			if t.Logf("recall %.3f", recall); recall < .98 {
				t.Errorf("recall %.3f", recall)
			}
		})
	}
}

// TestEuclideanHubs checks the recall on unclustered rows, where short vectors are near to all other
// vectors.
func TestEuclideanHubs(t *testing.T) {
	t.Parallel()
	const count, dim = 2000, 96
	var random *rand.Rand
	for name, deviation := range map[string]func(row int) float64{
		"log-normal norms": func(int) float64 { return math.Exp(random.NormFloat64()) },
		"some zeros":       func(row int) float64 { return float64(min(1, (row+1)%400)) },
	} {
		random = rand.New(rand.NewPCG(41, 1))
		w := filledCorpus(count+50, dim, func(row int, v []float32) { gaussian(random, v, deviation(row)) })
		w.metric = sq8.Euclidean
		g := mustBuild(t, w.params(), nil, rowNumbers(0, count), w.base, Workers{})
		recall := euclideanRecall(g, w.base, count, 96)
		if t.Logf("%s: recall %.3f", name, recall); recall < .95 {
			t.Errorf("%s: recall %.3f", name, recall)
		}
	}
}

// euclideanRecall returns the recall of g, a graph of the first count rows of t, using the remaining rows
// as queries.
func euclideanRecall(g *Graph, t *table, count, ef int) float64 {
	rows, squares := make([]*float32, count), make([]float64, count)
	for row := range rows {
		rows[row] = t.Row(uint32(row))
	}
	hits := 0
	for query := count; query < t.Len(); query++ {
		kernel.SquaredDistances(t.at(query), rows, squares)
		last := slices.Sorted(slices.Values(squares))[topK-1]
		found, _ := g.Search(&Search{Vector: t.at(query), Ef: ef}, nil)
		hits += min(topK, len(slices.DeleteFunc(found, func(c Candidate) bool { return squares[c.Row] > last })))
	}
	return float64(hits) / float64(topK*(t.Len()-count))
}
