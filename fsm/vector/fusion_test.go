package vector

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// plainFused is the reference implementation of a hybrid search.
func plainFused(r *Reader, q *Query) []Hit {
	near := answer(plainOrder(r, q.Vector), &Query{K: int(r.rows), Filter: q.Filter})
	about := slices.DeleteFunc(slices.Clone(near), func(h Hit) bool { return !q.Text.MatchString(h.Meta) })
	slices.SortFunc(about, func(a, b Hit) int {
		return cmp.Or(cmp.Compare(q.Text.Score(b.Meta), q.Text.Score(a.Meta)), cmp.Compare(a.ID, b.ID))
	})
	if q.MinScore != nil {
		near = slices.DeleteFunc(near, func(h Hit) bool { return h.Score < *q.MinScore })
	}
	scores, hits := map[string]float64{}, map[string]Hit{}
	for _, ranking := range [][]Hit{near, about} {
		for i, h := range ranking {
			scores[h.ID] += 1 / float64(61+i)
			hits[h.ID] = h
		}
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
	for i := range 50 {
		for _, q := range []Query{
			{},
			{Filter: parseFilter(t, `{"g":{"$lt":3}}`)},
			{GroupBy: "g", GroupLimit: 2},
			{MinScore: &least},
		} {
			q.Vector, q.K, q.Exact = f.vector(rng, i), 1+rng.IntN(fusedRows), true
			q.Text = parseFilter(t, []string{`{"$text":"Mañana"}`, `{"$text":"manana nino"}`, `{"$text":"nada"}`}[i%3])
			if got, want := nearest(t, r, &q), plainFused(r, &q); !sameHits(got, want) {
				t.Fatalf("%+v:\n%v, want\n%v", q, head(got), head(want))
			}
		}
	}
}
