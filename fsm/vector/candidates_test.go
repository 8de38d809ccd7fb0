package vector

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	textsearch "github.com/kissvdb/kissvdb/fsm/search"
)

// TestCandidates compares both rankings with a plain order of all points.
func TestCandidates(t *testing.T) {
	t.Parallel()
	texts := []string{`{"g":1,"t":"pump"}`, `{"g":2,"t":"an old pump"}`, `{"g":1,"t":"valve"}`, ""}
	f := fixture{metric: record.Cosine, dim: 8, rows: 4 * batch, vector: gaussian(8), dead: 0.1,
		meta: func(rng *rand.Rand, _ int) string { return texts[rng.IntN(len(texts))] }}
	r, rng := f.reader(t, 3), rand.New(rand.NewPCG(4, 5))
	text, _ := textsearch.Parse("pump", textsearch.Options{})
	for i, q := range []Query{{K: 10}, {K: 3 * batch}, {K: 3 * batch, Filter: parseFilter(t, `{"g":1}`)}} {
		q.Vector, q.Text, q.Exact = f.vector(rng, i), text, true
		all := answer(plainOrder(r, q.Vector), &Query{K: int(r.rows), Filter: q.Filter})
		similarities, matches := map[string]float64{}, 0
		for _, h := range all {
			similarities[h.ID] = h.Score
			if strings.Contains(h.Meta, "pump") {
				matches++
			}
		}
		got, err := r.Candidates(t.Context(), &q)
		isHit := func(c Candidate, h Hit) bool { return c.ID == h.ID && c.Similarity == h.Score }
		if err != nil || !slices.EqualFunc(got.Nearest, all[:min(q.K, len(all))], isHit) || len(got.Relevant) != min(q.K, matches) {
			t.Fatalf("query %d: %d are near and %d relevant; %v", i, len(got.Nearest), len(got.Relevant), err)
		}
		for j, c := range got.Relevant {
			if c.Similarity != similarities[c.ID] || c.Relevance <= 0 || c.Relevance > got.Relevant[max(j-1, 0)].Relevance {
				t.Fatalf("query %d: the place %d has %+v, want the similarity %v", i, j, c, similarities[c.ID])
			}
		}

		q.Vector = nil
		byText, err := r.Candidates(t.Context(), &q)
		isSame := func(a, b Candidate) bool { return a.ID == b.ID && a.Similarity == 0 }
		if err != nil || byText.Nearest != nil || !slices.EqualFunc(byText.Relevant, got.Relevant, isSame) {
			t.Errorf("query %d without a vector: %d are near and %d relevant; %v", i, len(byText.Nearest), len(byText.Relevant), err)
		}
	}
}
