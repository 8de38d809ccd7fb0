package vector

import (
	"math/rand/v2"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestResident changes the memory for vectors. Those of the first rows of each collection
// stay in memory or come back, all of a small collection first, and searches find the same.
func TestResident(t *testing.T) {
	cfg := onDisk(t)
	b := newBed(t, cfg)
	rnd := rand.New(rand.NewPCG(4, 1))
	const rowBytes = 4 * 16 // modelDim, padded
	told := map[string]twin{"large": {}, "small": {}}
	for name, count := range map[string]int{"large": 5000, "small": 1100} {
		b.create(name, modelDim, record.Cosine)
		all := points(rnd, 0, count, modelDim)
		for _, p := range all {
			told[name][p.ID] = p
		}
		b.put(name, all...)
	}
	// Rows of the first chunk, and those in chunks that are not full, are always there.
	for _, step := range []struct {
		bytes        int64
		large, small uint32 // rows in memory from the first on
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
			if err := compareView(b.reader(name), told[name], rnd); err != nil {
				t.Errorf("%s with %d bytes: %v", name, step.bytes, err)
			}
		}
	}
	if got, want := b.s.Resident(), int64((5000+1100-2*minChunk)*rowBytes); got < want {
		t.Errorf("%d bytes are in memory, want at least %d", got, want)
	}
	b.s.maintainer.close() // Evict does not depend on it
	if err := b.s.Evict(); err != nil || b.s.Resident() != 2*maxChunk*rowBytes {
		t.Errorf("%d bytes are in memory after Evict: %v", b.s.Resident(), err)
	}
	if err := compareView(b.reader("large"), told["large"], rnd); err != nil {
		t.Errorf("after Evict: %v", err)
	}
}
