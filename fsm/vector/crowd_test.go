package vector

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// variants generates groups of near-duplicate rows of equal norm. spread is the relative difference between
// the values within a group.
func variants(dim, groups int, spread float32) func(*rand.Rand, int) []float32 {
	return func(rng *rand.Rand, row int) []float32 {
		v := draw(rand.New(rand.NewPCG(uint64(row%groups), 1)), dim)
		for j, x := range draw(rng, dim) {
			v[j] += spread * x
		}
		scale := float32(100 / math.Sqrt(plainDot(v, v)))
		for j := range v {
			v[j] *= scale
		}
		return v
	}
}

// TestNearDuplicates checks that searches find the best rows in groups that are too similar to be ranked by
// their quantized vectors. Neither exact copies nor ordinary clusters must trigger the fallback to a full
// scan.
func TestNearDuplicates(t *testing.T) {
	t.Parallel()
	const dim, queries = 48, 40
	for _, metric := range []record.Metric{record.Cosine, record.Dot} {
		for spread, crowd := range map[float32]bool{0: false, 0.001: true, 0.007: true, 0.3: false} {
			t.Run(fmt.Sprint(metric, spread), func(t *testing.T) {
				t.Parallel()
				f := fixture{
					metric: metric, dim: dim, rows: 3500, vector: variants(dim, 7, spread),
					graphs: []int{1000, 500}, codes: true, dead: 0.1, efConstruction: 20,
				}
				r := f.reader(t, 1)
				for i := range queries {
					// The filter forces an approximate search. Without it, a collection this small is
					// searched exactly.
					q := &Query{Vector: valuesOf(r, uint32(i*83)), K: 1 + i%2*9, Filter: parseFilter(t, `{"p":{"$lt":900}}`)}
					s := new(search)
					s.begin(r, q)
					if _, err := s.run(t.Context()); err != nil {
						t.Fatal(err)
					}
					if got := s.pool.slack != noSlack; got != crowd {
						t.Fatalf("query %d: fell back to a scan: %v, want %v", i, got, crowd)
					}
					got := nearest(t, r, q)
					q.Exact = true
					if want := nearest(t, r, q); crowd && !sameHits(got, want) {
						t.Fatalf("query %d:\n got %v\nwant %v", i, got, want)
					}
				}
			})
		}
	}
}
