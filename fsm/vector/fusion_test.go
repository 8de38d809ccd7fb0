package vector

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	textsearch "github.com/kissvdb/kissvdb/fsm/search"
)

// plainFused is the reference implementation of a hybrid search. relevant lists the metadata values that
// match the text, best first.
func plainFused(r *Reader, q *Query, relevant []string) []Hit {
	near := answer(plainOrder(r, q.Vector), &Query{K: int(r.rows), Filter: q.Filter})
	about := slices.DeleteFunc(slices.Clone(near), func(h Hit) bool { return !slices.Contains(relevant, h.Meta) })
	slices.SortFunc(about, func(a, b Hit) int {
		return cmp.Or(cmp.Compare(slices.Index(relevant, a.Meta), slices.Index(relevant, b.Meta)), cmp.Compare(a.ID, b.ID))
	})
	if q.MinScore != nil {
		near = slices.DeleteFunc(near, func(h Hit) bool { return h.Score < *q.MinScore })
	}
	scores, hits := map[string]float64{}, map[string]Hit{}
	for i, h := range near {
		scores[h.ID], hits[h.ID] = 1/float64(61+i), h
	}
	for _, h := range about {
		scores[h.ID] += 1 / float64(61+slices.IndexFunc(about, func(o Hit) bool { return o.Meta == h.Meta }))
		hits[h.ID] = h
	}
	var order []Hit
	for id, h := range hits {
		order = append(order, Hit{ID: id, Score: round24(scores[id]), Meta: h.Meta})
	}
	slices.SortFunc(order, func(a, b Hit) int { return cmp.Or(cmp.Compare(b.Score, a.Score), cmp.Compare(a.ID, b.ID)) })
	return answer(order, &Query{K: q.K, GroupBy: q.GroupBy, GroupLimit: q.GroupLimit})
}

func TestFused(t *testing.T) {
	t.Parallel()
	texts := []string{`{"g":1,"t":"El niño, mañana"}`, `{"g":2,"t":["manana","manana"]}`, `{"g":1,"t":"manana"}`, `{"g":3,"t":"nino"}`, ""}
	f := fixture{metric: record.Cosine, dim: 8, rows: fusedRows, vector: gaussian(8), dead: 0.1,
		meta: func(rng *rand.Rand, _ int) string { return texts[rng.IntN(len(texts))] }}
	r := f.reader(t, 3)
	rng := rand.New(rand.NewPCG(4, 5))
	least := 0.1
	questions := []struct {
		text     string
		relevant []string
	}{
		{"¿Qué hay mañana?", []string{texts[1], texts[2], texts[0]}},
		{"niños", []string{texts[3], texts[0]}},
		{"mañana -niño", []string{texts[1], texts[2]}},
		{"nada", nil},
	}
	for i := range 50 {
		for _, q := range []Query{
			{},
			{Filter: parseFilter(t, `{"g":{"$lt":3}}`)},
			{GroupBy: "g", GroupLimit: 2},
			{MinScore: &least},
		} {
			q.Vector, q.K, q.Exact = f.vector(rng, i), 1+rng.IntN(fusedRows), true
			c := questions[i%len(questions)]
			q.Text, _ = textsearch.Parse(c.text, textsearch.Options{Language: "spanish"})
			if got, want := nearest(t, r, &q), plainFused(r, &q, c.relevant); !sameHits(got, want) {
				t.Fatalf("%+v:\n%v, want\n%v", q, head(got), head(want))
			}
		}
	}
}

// TestFusedTies checks that the vectors decide the order when far more than fusedRows points have the same
// text score.
func TestFusedTies(t *testing.T) {
	t.Parallel()
	f := fixture{metric: record.Cosine, dim: 8, rows: 10 * fusedRows, vector: gaussian(8),
		meta: func(*rand.Rand, int) string { return `{"t":"same"}` }}
	r := f.reader(t, 3)
	q := Query{Vector: f.vector(rand.New(rand.NewPCG(4, 5)), 0), K: 20, Exact: true}
	want := nearest(t, r, &q)
	q.Text, _ = textsearch.Parse("same", textsearch.Options{})
	if got := nearest(t, r, &q); !slices.EqualFunc(got, want, func(a, b Hit) bool { return a.ID == b.ID }) {
		t.Errorf("%v, want the order of\n%v", head(got), head(want))
	}
}
