package vector

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

func findFilter(t testing.TB, text string) *filter.Filter {
	t.Helper()
	if text == "" {
		return nil
	}
	f, err := filter.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// TestFindAgreesWithScan checks that the pages of Find equal the result of a full scan, on current and
// earlier readers, while points are replaced, deleted and vacuumed. The vectors are on disk. The test runs
// both with and without cache memory for indexes.
func TestFindAgreesWithScan(t *testing.T) {
	t.Parallel()
	for _, limit := range []int64{0, 1 << 30} {
		rnd, cfg := rand.New(rand.NewPCG(1, 2)), onDisk(t)
		cfg.Cache, cfg.MinGraphRows = cache.New(), 1<<30
		cfg.Cache.SetLimit(limit)
		b, model := newHarness(t, cfg), map[string]Point{}
		b.create("c", 1, record.Dot)
		for round, writes := range []int{1300, 100, 1300, 50} {
			earlier, earlierModel := b.reader("c"), maps.Clone(model)
			batch := make([]Point, writes)
			for i := range batch {
				meta := fmt.Sprintf(`{"a":%d,"b":%d,"c":[%d]}`, rnd.IntN(2), rnd.IntN(100), rnd.IntN(2))
				batch[i] = Point{ID: fmt.Sprint(rnd.IntN(2000)), Vector: []float32{rnd.Float32()}, Meta: meta}
				model[batch[i].ID] = batch[i]
			}
			b.put("c", batch...)
			b.delete("c", batch[0].ID)
			delete(model, batch[0].ID)
			if round == 3 {
				b.vacuum("c")
			}
			for _, text := range []string{
				"", `{"a":1}`, `{"a":2}`, `{"a":0,"b":7}`, `{"b":{"$lt":3}}`, `{"c":{"$contains":1},"b":{"$ne":1}}`, `{"$id":"7"}`,
			} {
				checkPages(t, b.reader("c"), model, text)
				checkPages(t, earlier, earlierModel, text)
			}
		}
	}
}

func checkPages(t *testing.T, r *Reader, model map[string]Point, text string) {
	t.Helper()
	q := &FindQuery{Filter: findFilter(t, text), Limit: 200, Count: true, WithVectors: true}
	want := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(id string) bool { return !q.Filter.Match(id, model[id].Meta) })
	var got []string
	for more := true; more; {
		page, err := r.Find(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		if page.Count != len(want) {
			t.Fatalf("%s counts %d points, want %d", text, page.Count, len(want))
		}
		for _, p := range page.Points {
			if p.Meta != model[p.ID].Meta || !slices.Equal(p.Vector, model[p.ID].Vector) {
				t.Fatalf("%s finds %v, want %v", text, p, model[p.ID])
			}
			got, q.After = append(got, p.ID), p.ID
		}
		more = page.More
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s finds %v, want %v", text, got, want)
	}
}

// BenchmarkFind reads consecutive pages of 100 points from collections of 100,000 and 1,000,000 points with
// random ids. Each filter matches the same number of points at both sizes.
func BenchmarkFind(b *testing.B) {
	for _, size := range []int{100_000, 1_000_000} {
		rnd, h := rand.New(rand.NewPCG(1, 1)), newHarness(b, Config{MinGraphRows: 1 << 30})
		h.create("c", 1, record.Dot)
		batch := make([]Point, 1000)
		for i := range size {
			meta := fmt.Sprintf(`{"file":%d,"tenant":%d}`, i%(size/250), i%(size/10_000))
			batch[i%len(batch)] = Point{ID: fmt.Sprint(rnd.Uint64()), Vector: []float32{1}, Meta: meta}
			if (i+1)%len(batch) == 0 {
				h.put("c", batch...)
			}
		}
		for _, c := range [][2]string{{"250", `{"file":7}`}, {"10000", `{"tenant":7}`}, {"all", ""}} {
			b.Run(fmt.Sprintf("points=%d/matches=%s", size, c[0]), func(b *testing.B) {
				r, q := h.reader("c"), &FindQuery{Filter: findFilter(b, c[1]), Limit: 100}
				nextPage := func() {
					page, err := r.Find(b.Context(), q)
					if err != nil {
						b.Fatal(err)
					}
					if q.After = ""; page.More {
						q.After = page.Points[q.Limit-1].ID
					}
				}
				nextPage() // The first page builds the indexes.
				runtime.GC()
				for b.Loop() {
					nextPage()
				}
			})
		}
	}
}
