package vector

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestResident raises and lowers the memory budget for vectors. It checks that the first rows of each
// collection stay in memory or are loaded again, that a small collection gets its share first, and that
// search results do not change.
func TestResident(t *testing.T) {
	t.Parallel()
	cfg := onDisk(t)
	b := newHarness(t, cfg)
	rnd := rand.New(rand.NewPCG(4, 1))
	const rowBytes = 4 * 16 // 4 bytes per value, with modelDim padded to 16 values
	expected := map[string]oracle{"large": {}, "small": {}}
	for name, count := range map[string]int{"large": 5000, "small": 1100} {
		b.create(name, modelDim, record.Cosine)
		all := points(rnd, 0, count, modelDim)
		for _, p := range all {
			expected[name][p.ID] = p
		}
		b.put(name, all...)
	}
	// The first chunk, and chunks that are not full, are always resident.
	for _, step := range []struct {
		bytes        int64
		large, small uint32 // expected number of leading rows in memory
	}{
		{1 << 30, 5000, 1100},
		{160_000, 2048, 1100},
		{0, minChunk, minChunk},
		{1 << 30, 5000, 1100},
	} {
		b.s.SetResident(step.bytes)
		for name, want := range map[string]uint32{"large": step.large, "small": step.small} {
			b.eventually("the memory is shared", func() bool {
				r := b.reader(name)
				for _, c := range r.chunks {
					if (c.vectors.Load() != nil) != (c.first < want || !c.full(r.rows)) {
						return false
					}
				}
				return true
			})
			if err := compareView(b.reader(name), expected[name], rnd); err != nil {
				t.Errorf("%s with %d bytes: %v", name, step.bytes, err)
			}
		}
	}
	if got, want := b.s.Resident(), int64((5000+1100-2*minChunk)*rowBytes); got < want {
		t.Errorf("%d bytes are in memory, want at least %d", got, want)
	}
	b.s.maintainer.close() // Evict must work without the maintainer.
	if err := b.s.Evict(); err != nil || b.s.Resident() != 2*maxChunk*rowBytes {
		t.Errorf("%d bytes are in memory after Evict: %v", b.s.Resident(), err)
	}
	if err := compareView(b.reader("large"), expected["large"], rnd); err != nil {
		t.Errorf("after Evict: %v", err)
	}
}

// TestLargeCollectionIsLoadedLazily checks that a restore leaves the vectors in their file,
// and that the maintainer loads them.
func TestLargeCollectionIsLoadedLazily(t *testing.T) {
	t.Parallel()
	const dim = 2048
	from, to := newHarness(t, onDisk(t)), newHarness(t, Config{Dir: t.TempDir(), MinGraphRows: 1 << 30})
	from.create("c", dim, record.Cosine)
	const batch = 64
	rnd := rand.New(rand.NewPCG(1, 1))
	for first := 0; first < lazyBytes/4/dim; first += batch {
		from.put("c", points(rnd, first, batch, dim)...)
	}
	inMemory := func() bool {
		return !slices.ContainsFunc(to.reader("c").chunks, func(c *chunk) bool { return c.vectors.Load() == nil })
	}
	to.s.maintainer.close()
	to.restore(from.snapshot())
	if inMemory() {
		t.Error("the restore has read all vectors into memory")
	}
	to.s.maintainer = newMaintainer(to.s)
	to.s.maintainer.wake()
	to.eventually("all vectors are in memory", inMemory)
	if to.digest() != from.digest() {
		t.Error("the points differ")
	}
}
