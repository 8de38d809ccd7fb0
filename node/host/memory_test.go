package host

import (
	"runtime"
	"testing"
	"time"
)

// TestMemoryForVectors checks that the budget for vectors is half the memory minus the other data, as of
// the last garbage collection.
func TestMemoryForVectors(t *testing.T) {
	const mib = 1 << 20
	var live uint64
	m := NewMemory(func() (uint64, uint64) { return live, 1000 * mib }, nil)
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
		{400, 0, 100, true},
		{710, 400, 0, true}, // The heap is crowded.
	} {
		live = uint64(c.live * mib)
		m.Measure(Held{})
		if bytes, ok := m.ForVectors(c.resident * mib); ok != c.ok || bytes/mib != c.bytes {
			t.Errorf("%d: %d MiB, %v, want %d, %v", i, bytes/mib, ok, c.bytes, c.ok)
		}
	}
}

// An overload must not evict the indexes, because that would make each request more expensive.
func TestWaitingRequestsDisplaceNoCache(t *testing.T) {
	const mib = 1 << 20
	live := uint64(500 * mib)
	m := NewMemory(func() (uint64, uint64) { return live, 1000 * mib }, nil)
	m.Measure(Held{})
	before := m.ForCaches()
	live += 100 * mib
	m.Measure(Held{Waiting: 100 * mib})
	if after := m.ForCaches(); after != before {
		t.Errorf("waiting requests have changed the room for caches from %d to %d MiB", before/mib, after/mib)
	}
}

// TestMemoryOutsideTheHeap checks that data outside of the heap needs no reserve, but reduces the memory that is left
// for the heap, and that running SQL queries do not.
func TestMemoryOutsideTheHeap(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name               string
		heapLimit, outside int64
		short              bool
	}{
		{"nothing is outside", 2000, 0, false},
		{"a large index", 500, 1500, false},
		{"a larger index", 400, 1600, true},
		{"running queries", 100, 1500, false},
	} {
		m := NewMemory(func() (uint64, uint64) { return 0, uint64(c.heapLimit * mib) }, func() uint64 { return 2000 * mib })
		if m.SetStored(Stored{Data: 300 * mib, Outside: c.outside * mib}); (m.Shortage() != "") != c.short {
			t.Errorf("%s: the shortage is %q", c.name, m.Shortage())
		}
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

// TestOnlyDataDecides checks that the size of the heap has no influence on refusals, warnings, and the budget for
// tombstones and idempotency keys. The steps follow each other, with a limit of 1000 MiB.
func TestOnlyDataDecides(t *testing.T) {
	const mib = 1 << 20
	for _, live := range []uint64{0, 680, 990, 2000} {
		m := NewMemory(func() (uint64, uint64) { return live * mib, 1000 * mib }, nil)
		for _, c := range []struct {
			data, tables, transaction int64
			room                      uint64
			warns, short              bool
		}{
			{data: 100, room: 500},
			{data: 100, tables: 400, transaction: 60, room: 500},
			{data: 600, room: 30, warns: true},
			{data: 693, room: 30, warns: true, short: true},
			{data: 691, room: 30, warns: true},
			{data: 650, tables: 30, transaction: 20, room: 30, warns: true, short: true},
			{room: 600},
		} {
			m.Measure(Held{})
			m.SetStored(Stored{Data: c.data * mib, Tables: c.tables * mib, Transaction: c.transaction * mib})
			warning, shortage := m.Check().Warning, m.Shortage()
			if m.ForTables() != c.room*mib || (warning != "") != c.warns || (shortage != "") != c.short {
				t.Errorf("%+v in a heap of %d MiB: the tables get %d MiB, the warning is %q, and the shortage %q",
					c, live, m.ForTables()/mib, warning, shortage)
			}
		}
	}
}

// TestHeadroomLastsUntilMemoryIsLow checks that Headroom stays positive until writes are refused. Without
// headroom, a vector collection drops its index and is slow until the index is rebuilt.
func TestHeadroomLastsUntilMemoryIsLow(t *testing.T) {
	for data, want := range map[int64]bool{memoryWarning: true, memoryFull: false} {
		m := NewMemory(func() (live, limit uint64) { return 95 << 20, 100 << 20 }, nil)
		m.Measure(Held{})
		m.SetStored(Stored{Data: data << 20})
		if got := m.Headroom(); (got > 0) != want {
			t.Errorf("with %d %% of data, the headroom is %d; want it to be positive: %t", data, got, want)
		}
	}
}
