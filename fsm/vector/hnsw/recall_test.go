package hnsw

import (
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestRecallOfDataSets checks that graphs with the default parameters reach a minimum recall for each ef.
// The larger sets run only if the variable named by dataDir is set, and that directory must contain
// glove100.
func TestRecallOfDataSets(t *testing.T) {
	t.Parallel()
	t.Run("generated", func(t *testing.T) {
		checkRecall(t, generateDataSet(5000, 300, 48), map[int]float64{16: .68, 48: .89, 128: .985})
	})
	dir := os.Getenv(dataDir)
	if dir == "" {
		return
	}
	t.Run("glove100", func(t *testing.T) {
		if _, err := os.Stat(filepath.Join(dir, "glove100.base.vf32")); err != nil {
			t.Fatalf("%s must be the absolute path of the data sets: %v", dataDir, err)
		}
		checkRecall(t, openDataSet(t, "glove100"), map[int]float64{64: .90, 104: .95, DefaultEf: .965, 320: .989})
	})
	t.Run("synth768", func(t *testing.T) {
		checkRecall(t, openDataSet(t, "synth768"), map[int]float64{12: .96, 16: .98, 20: .99})
	})
}

func checkRecall(t *testing.T, s *dataSet, floors map[int]float64) {
	t.Helper()
	g := buildBench(t, s, 2)
	for _, ef := range slices.Sorted(maps.Keys(floors)) {
		recall := recallOf(s, g, ef)
		t.Logf("ef %d: recall@%d is %.4f", ef, topK, recall)
		if recall < floors[ef] {
			t.Errorf("ef %d: recall@%d is %.4f, want at least %.3f", ef, topK, recall, floors[ef])
		}
	}
}

// generateDataSet returns random unit vectors and queries, with their true neighbors.
// They have no clusters, which makes the recall sensitive to the quality of the graph.
func generateDataSet(rows, queries, dim int) *dataSet {
	random := rand.New(rand.NewPCG(30, 1))
	unitVectors := func(count int) *table {
		t := newTable(count, dim)
		for i := range count {
			v := t.at(i)[:dim]
			gaussian(random, v, 1)
			multiply(v, 1/length(v))
		}
		return t
	}
	return newDataSet(unitVectors(rows), unitVectors(queries))
}

// recallOf returns the share of the true best topK that searches find, over all queries.
func recallOf(s *dataSet, g *Graph, ef int) float64 {
	var r reranker
	search := Search{Ef: ef}
	hits := 0
	for i := range s.queries.Len() {
		search.Vector = s.queries.at(i)
		r.found, _ = g.Search(&search, r.found[:0])
		for _, row := range r.best(s, search.Vector, topK) {
			if slices.Contains(s.truth[i][:topK], row) {
				hits++
			}
		}
	}
	return float64(hits) / float64(s.queries.Len()*topK)
}
