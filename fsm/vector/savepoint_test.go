package vector

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestSavepoint applies the same random writes to two stores. Between these writes, one store also stages extra
// writes and undoes them. The two stores and their files must stay equal, and a Reader created before the writes
// must not be affected.
func TestSavepoint(t *testing.T) {
	t.Parallel()
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			rnd := rand.New(rand.NewPCG(seed, 11))
			tried, plain := newHarness(t, Config{Dir: t.TempDir()}), newHarness(t, Config{Dir: t.TempDir()})
			for _, b := range []*harness{tried, plain} {
				b.create("a", 3, record.Cosine)
				b.create("b", 3, record.Dot)
			}
			for range 60 {
				before := tried.reader("a")
				living := before.Info().Live
				entry := make([][]pointWrite, 1+rnd.IntN(4))
				for i := range entry {
					entry[i] = randomWrites(rnd)
				}
				plain.entry(func(c *record.Change) {
					for _, writes := range entry {
						apply(plain.s, c, writes)
					}
				})
				tried.entry(func(c *record.Change) {
					for _, writes := range entry {
						tryWrites(tried.s, c, randomWrites(rnd))
						apply(tried.s, c, writes)
					}
					tryWrites(tried.s, c, randomWrites(rnd))
				})
				if got := countAlive(before); got != living {
					t.Fatalf("an earlier reader sees %d points, %d before", got, living)
				}
				compareStores(t, tried, plain)
			}
		})
	}
}

// tryWrites applies writes and undoes them.
func tryWrites(s *Store, c *record.Change, writes []pointWrite) {
	events, undo := len(c.Events), s.Savepoint()
	apply(s, c, writes)
	undo()
	c.Undo(events)
}

// pointWrite describes a put or, if it has no vector, a delete.
type pointWrite struct {
	collection, id string
	vector         []float32
}

func randomWrites(rnd *rand.Rand) []pointWrite {
	writes := make([]pointWrite, rnd.IntN(40))
	for i := range writes {
		w := &writes[i]
		w.collection, w.id = []string{"a", "b"}[rnd.IntN(2)], fmt.Sprint(rnd.IntN(50))
		switch rnd.IntN(12) {
		case 0, 1, 2:
		case 3:
			w.vector = []float32{math.MaxFloat32, 0, 1} // The norm is too large for float32 products.
		default:
			w.vector = randomVector(rnd, 3)
		}
	}
	return writes
}

func apply(s *Store, c *record.Change, writes []pointWrite) {
	for _, w := range writes {
		if w.vector == nil {
			s.Delete(c, &record.VectorDelete{Collection: []byte(w.collection), ID: []byte(w.id)})
			continue
		}
		s.Put(c, &record.VectorPut{Collection: []byte(w.collection), ID: []byte(w.id), Vector: record.AppendVector(nil, w.vector)})
	}
}

func countAlive(r *Reader) (n uint64) {
	for row := range r.rows {
		if r.alive(row) {
			n++
		}
	}
	return n
}

func compareStores(t *testing.T, got, want *harness) {
	t.Helper()
	if got.offset != want.offset || got.digest() != want.digest() {
		t.Fatalf("the stores differ at offsets %d and %d", got.offset, want.offset)
	}
	for _, name := range []string{"a", "b"} {
		g, w := got.collection(name).data.Load(), want.collection(name).data.Load()
		if g.rows != w.rows || g.maxNorm != w.maxNorm || !slices.Equal(g.float64Only, w.float64Only) || len(g.changed) != 0 {
			t.Fatalf("%s: %d rows, float64Only %v, want %d, %v", name, g.rows, g.float64Only, w.rows, w.float64Only)
		}
		if g.file.size != w.file.size || g.file.chain != w.file.chain || g.file.records != w.file.records {
			t.Fatalf("%s: the files differ: %d bytes, want %d", name, g.file.size, w.file.size)
		}
	}
}
