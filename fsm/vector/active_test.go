package vector

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// awaitActive waits until exactly n collections are active.
func (b *harness) awaitActive(n int) {
	b.t.Helper()
	b.eventually(fmt.Sprint(n, " collections are active"), func() bool { return len(b.s.activeCollections()) == n })
}

// TestSmallCollectionsCostNoBackgroundWork counts the allocations of the work that follows each write, and of the
// measurements that a node takes every second.
func TestSmallCollectionsCostNoBackgroundWork(t *testing.T) {
	const collections = 1000
	b := newHarness(t, Config{})
	b.s.maintainer.close()
	k := &maintainer{s: b.s, ctx: t.Context()}
	for i := range collections {
		b.create(fmt.Sprint("c", i), 2, record.Dot)
		b.put(fmt.Sprint("c", i), Point{ID: "a", Vector: []float32{1, 2}})
	}
	k.quickRound()
	allocations := testing.AllocsPerRun(5, func() {
		b.put("c7", Point{ID: "a", Vector: []float32{1, 2}})
		k.build()
		k.quickRound()
		_, _, _ = b.s.Memory(), b.s.Resident(), b.s.OffHeapBytes()
	})
	if allocations > collections/10 {
		t.Errorf("a write to one of %d collections and the work after it take %v allocations", collections, allocations)
	}
}

// TestSettledMemory compares the store's sum with the memory of each collection, while collections settle, become
// active again and disappear.
func TestSettledMemory(t *testing.T) {
	b := newHarness(t, Config{Dir: t.TempDir()})
	rnd := rand.New(rand.NewPCG(1, 1))
	check := func(after string, active int) {
		t.Helper()
		b.awaitActive(active)
		b.eventually("the sum is right after "+after, func() bool {
			var want usage
			b.s.mu.Lock()
			for _, c := range b.s.collections.Scan {
				want.add(c.usage())
			}
			b.s.mu.Unlock()
			return b.s.usage() == want
		})
	}
	drop := func(c *record.Change, name string) {
		if res, err := b.s.Drop(c, &record.VectorDrop{Collection: []byte(name)}); err != nil || res.Fault != nil {
			t.Fatalf("drop %s: %v, %v", name, err, res.Fault)
		}
	}
	for _, name := range []string{"a", "b", "c"} {
		b.create(name, 8, record.Dot)
		b.put(name, points(rnd, 0, 100, 8)...)
	}
	check("the first writes", 0)
	b.put("a", points(rnd, 0, 200, 8)...)
	check("a write to a settled collection", 0)
	b.entry(func(c *record.Change) { b.s.RequestVacuum(c, &record.VectorVacuum{Collection: []byte("a")}) })
	if reclaimed, err := b.s.AwaitVacuum(t.Context(), "a"); reclaimed == 0 || err != nil {
		t.Errorf("the vacuum of a settled collection has reclaimed %d bytes: %v", reclaimed, err)
	}
	check("a vacuum", 0)
	b.entry(func(c *record.Change) { drop(c, "b") })
	check("the drop of a settled collection", 0)
	b.put("c", points(rnd, 100, minTrain, 8)...)
	check("growth", 1)
	b.restore(b.snapshot())
	check("a restore", 1)
	b.entry(func(c *record.Change) {
		b.s.RequestVacuum(c, &record.VectorVacuum{Collection: []byte("a")})
		drop(c, "a")
		drop(c, "c")
	})
	check("the drop of active collections", 0)
	if left := b.s.Memory(); left != 0 {
		t.Errorf("a store without collections reports %d bytes", left)
	}
}
