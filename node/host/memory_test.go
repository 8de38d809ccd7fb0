package host

import (
	"runtime"
	"slices"
	"testing"
	"time"
)

// TestMemoryForVectors checks that the budget for vectors is half the memory minus the other data, as of
// the last garbage collection.
func TestMemoryForVectors(t *testing.T) {
	const mib = 1 << 20
	var live uint64
	m := &Memory{probe: func() (uint64, uint64) { return live, 1000 * mib }}
	for i, c := range []struct {
		live, resident, bytes int64
		ok                    bool
	}{
		{300, 100, 300, true},
		{300, 200, 0, false}, // There was no garbage collection since the previous step.
		{290, 100, 0, false}, // The budget would grow too little to be updated.
		{200, 100, 400, true},
		{700, 400, 200, true},
		{900, 200, 0, true},
	} {
		live = uint64(c.live * mib)
		m.Measure(Held{})
		if bytes, ok := m.ForVectors(c.resident * mib); ok != c.ok || bytes/mib != c.bytes {
			t.Errorf("%d: %d MiB, %v, want %d, %v", i, bytes/mib, ok, c.bytes, c.ok)
		}
	}
}

// TestMemoryOffHeap checks that off-heap data needs no reserve, but reduces the memory left for the heap.
func TestMemoryOffHeap(t *testing.T) {
	m := &Memory{probe: func() (uint64, uint64) { return 300 << 20, 500 << 20 }}
	for _, offHeap := range []uint64{0, 1500 << 20} {
		m.SetStored(Stored{Bytes: int64(offHeap) + 290<<20})
		m.Measure(Held{OffHeap: offHeap})
		if m.short() {
			t.Errorf("memory is short with 300 of 500 MiB of heap and %d MiB off the heap", offHeap>>20)
		}
	}
	m.probe = func() (uint64, uint64) { return 300 << 20, 400 << 20 }
	m.SetStored(Stored{Bytes: 1890 << 20})
	m.Measure(Held{OffHeap: 1600 << 20})
	if !m.short() || m.reserve()>>20 != 120 {
		t.Errorf("300 of 400 MiB are no shortage, or the reserve is %d MiB", m.reserve()>>20)
	}
}

func TestNextCollection(t *testing.T) {
	collected := NextCollection()
	runtime.GC()
	select {
	case <-collected:
	case <-time.After(time.Minute):
		t.Error("a collection was not noticed")
	}
}

// TestMemoryForTables checks that the budget for tombstones and idempotency keys depends only on the size
// of the data, not on their own size or on the caches.
func TestMemoryForTables(t *testing.T) {
	const mib = 1 << 20
	var live uint64
	m := &Memory{probe: func() (uint64, uint64) { return live * mib, 1000 * mib }}
	for _, c := range []struct {
		name string
		live uint64
		held Held
		room uint64
	}{
		{"only data", 100, Held{}, 500},
		{"tables and caches", 400, Held{Tables: 200 * mib, Indexes: 60 * mib, Events: 40 * mib}, 500},
		{"the tables have shrunk since the last collection", 400, Held{}, 500},
		{"full", 900, Held{}, 30},
	} {
		live = c.live
		if m.Measure(c.held); m.ForTables() != c.room*mib {
			t.Errorf("%s: %d MiB, want %d", c.name, m.ForTables()/mib, c.room)
		}
	}
}

// TestCollectionAfterTablesShrink checks that a garbage collection is due after tombstones or idempotency
// keys were evicted. The eviction does not change the store's offset, but may end a long memory shortage.
func TestCollectionAfterTablesShrink(t *testing.T) {
	m := &Memory{probe: func() (uint64, uint64) { return 90 << 20, 100 << 20 }}
	m.SetStored(Stored{Bytes: 80 << 20})
	m.Measure(Held{Tables: 80 << 20})
	m.Collect(7)
	m.UpdateLow()
	m.lowSince, m.collected = time.Now().Add(-time.Hour), time.Now().Add(-time.Minute)
	if m.CollectionDue(7) {
		t.Error("due although nothing has changed")
	}
	if m.Measure(Held{Tables: 1 << 20}); !m.CollectionDue(7) {
		t.Error("not due")
	}
}

// TestRunningRequests checks that while the store grows and the heap size fluctuates, memory counts as low
// only if the heap is nearly full or the stored data is large.
func TestRunningRequests(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name         string
		stored, live uint64
		// since is the time since the heap size last fluctuated. A negative value keeps the fluctuation
		// recent however slowly the test runs.
		since time.Duration
		low   bool
	}{
		{"large requests", 200, 850, -time.Hour, false},
		{"much data and large requests", 590, 850, -time.Hour, false},
		{"filled with data", 610, 710, -time.Hour, true},
		{"nearly no memory left", 100, 910, -time.Hour, true},
		{"it lasts", 100, 710, settleTime, true},
	} {
		live := uint64(300)
		m := NewMemory(func() (uint64, uint64) { return live * mib, 1000 * mib })
		m.SetStored(Stored{Bytes: int64(c.stored * mib)})
		m.Measure(Held{})
		live = c.live
		m.Measure(Held{})
		m.swung = m.swung.Add(-c.since)
		live++ // This change is too small to count as a fluctuation.
		m.Measure(Held{})
		if m.UpdateLow(); m.low.Load() != c.low {
			t.Errorf("%s: low is %v", c.name, !c.low)
		}
	}
}

// TestOnlyTheStoreMakesMemoryLow checks that memory is declared low only if the stored data grows. Each
// step is one measurement in MiB, with a limit of 1000 MiB.
func TestOnlyTheStoreMakesMemoryLow(t *testing.T) {
	const mib = 1 << 20
	type step struct {
		stored, released, live int64
		low                    bool
	}
	calm := step{630, 0, 680, false}
	for name, steps := range map[string][]step{
		"requests beside much data": {calm, {630, 0, 800, false}, {631, 1, 990, false}, {632, 2, 990, false}, calm},
		"data":                      {calm, {645, 0, 695, false}, {670, 0, 720, true}, {640, 30, 690, true}, {590, 80, 640, false}},
		"a trickle of data":         {calm, {640, 0, 701, false}, {649, 0, 710, false}, {651, 0, 712, true}},
		"a start with much data":    {{680, 0, 730, true}},
		"a snapshot holds items":    {calm, {630, 15, 705, false}, {630, 30, 720, true}},
		"items are replaced slowly": slices.Concat([]step{calm}, collect(100, func(i int64) step { return step{630, i, 950, false} })),
		"room is made beside requests": slices.Concat([]step{calm, {660, 0, 950, true}},
			collect(3, func(int64) step { return step{300, 360, 950, true} }),
			collect(9, func(int64) step { return step{300, 360, 950, false} })),
	} {
		var live int64
		m := NewMemory(func() (uint64, uint64) { return uint64(live * mib), 1000 * mib })
		for i, s := range steps {
			live = s.live
			m.SetStored(Stored{Bytes: s.stored * mib, Released: s.released * mib})
			m.Measure(Held{})
			if m.UpdateLow(); m.low.Load() != s.low {
				t.Errorf("%s, step %d: low is %v", name, i, !s.low)
			}
		}
	}
}

func collect[T any](n int64, item func(i int64) T) (all []T) {
	for i := range n {
		all = append(all, item(i))
	}
	return all
}

// TestHeadroomLastsUntilMemoryIsLow checks that Headroom stays positive until memory is declared low. Without
// headroom, a vector collection drops its index and is slow until the index is rebuilt.
func TestHeadroomLastsUntilMemoryIsLow(t *testing.T) {
	for used, want := range map[uint64]bool{memoryResume + 1: true, memoryCeiling + 1: false} {
		m := NewMemory(func() (live, limit uint64) { return used << 20, 100 << 20 })
		m.Measure(Held{})
		m.SetStored(Stored{Bytes: int64(used << 20)})
		m.UpdateLow()
		if got := m.Headroom(); (got > 0) != want {
			t.Errorf("with %d %% in use, the headroom is %d; want it to be positive: %t", used, got, want)
		}
	}
}
