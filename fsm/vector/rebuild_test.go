package vector

import (
	"math"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestRebuildAndMemory checks when a graph with many dead nodes is rebuilt. The old graph must be kept while its
// replacement does not fit in memory beside it. If more memory becomes available, the graph must be rebuilt. If
// memory runs out entirely, the graph must be dropped first and then rebuilt.
func TestRebuildAndMemory(t *testing.T) {
	t.Parallel()
	for name, headroom := range map[string]int64{"more": math.MaxInt64, "none": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var vacuumed func()
			cfg := Config{Dir: t.TempDir(), MinGraphRows: 200, Resident: 1, OnVacuum: func() { vacuumed() }}
			b, all := newHarness(t, cfg), points(rand.New(rand.NewPCG(1, 1)), 0, 3000, 16)
			nodes := func() (n int) {
				_, r := b.s.maintainer.current(b.collection("c"))
				for _, g := range r.index.graphs {
					n += g.Len()
				}
				return n
			}
			vacuumed = func() {
				if nodes() > 0 {
					t.Error("the graph has kept its memory during the vacuum")
				}
			}
			b.create("c", 16, record.Cosine)
			b.put("c", all...)
			b.build("c")
			b.s.SetHeadroom(1000)
			for _, p := range all[:1000] {
				b.delete("c", p.ID)
			}
			b.build("c")
			if nodes() != 3000 {
				t.Fatalf("%d nodes: a second graph was built without memory for it", nodes())
			}
			want := b.digest()
			frozen := b.s.Freeze(b.offset, true) // An open snapshot keeps the files of the old graph from being removed.
			b.s.SetHeadroom(headroom)
			b.eventually("a graph of the living", func() bool { return nodes() == 2000 })
			b.build("c") // Wait until the graph is saved.
			if share := (&search{reader: b.reader("c")}).share(); share != 1 {
				t.Errorf("a search expects %v of the nodes to be alive, and is wider for that", share)
			}
			if err := frozen.Release(); err != nil {
				t.Fatal(err)
			}
			if hits := nearest(t, b.reader("c"), &Query{Vector: all[1500].Vector, K: 1}); hits[0].ID != all[1500].ID {
				t.Errorf("found %v", hits)
			}
			if files, _ := filepath.Glob(filepath.Join(cfg.Dir, "c", "*"+graphSuffix)); len(files) != 1 {
				t.Errorf("files of graphs: %q", files)
			}
			s := b.snapshot()
			b = newHarness(t, Config{Dir: t.TempDir(), NoIndex: true})
			b.restore(s)
			if b.digest() != want || nodes() != 2000 {
				t.Errorf("a copy has other points, or %d nodes", nodes())
			}
		})
	}
}

// TestBuildReleasesMemory checks that, for a collection whose vectors are on disk, the memory that a graph
// build no longer needs is returned to the operating system.
func TestBuildReleasesMemory(t *testing.T) {
	t.Parallel()
	b := newHarness(t, Config{Dir: t.TempDir(), MinGraphRows: 200, Resident: 1})
	garbage := &b.s.maintainer.garbage
	garbage.Store(minGarbage - 1)
	b.create("c", 16, record.Cosine)
	b.put("c", points(rand.New(rand.NewPCG(1, 1)), 0, 300, 16)...)
	b.build("c")
	b.eventually("released memory", func() bool { return garbage.Load() < minGarbage-1 })
}
