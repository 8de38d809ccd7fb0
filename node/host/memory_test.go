package host

import (
	"runtime"
	"testing"
	"time"
)

// TestMemoryForVectors: the budget for vectors is half the memory minus other data, as of the
// last garbage collection.
func TestMemoryForVectors(t *testing.T) {
	const mib = 1 << 20
	var live uint64
	m := &Memory{probe: func() (uint64, uint64) { return live, 1000 * mib }}
	for i, c := range []struct {
		live, resident, bytes int64
		ok                    bool
	}{
		{300, 100, 300, true},
		{300, 200, 0, false}, // no collection since then
		{290, 100, 0, false}, // hardly more
		{200, 100, 400, true},
		{700, 400, 200, true},
		{900, 200, 0, true},
	} {
		live = uint64(c.live * mib)
		m.Measure(0, 0)
		if bytes, ok := m.ForVectors(c.resident * mib); ok != c.ok || bytes/mib != c.bytes {
			t.Errorf("%d: %d MiB, %v, want %d, %v", i, bytes/mib, ok, c.bytes, c.ok)
		}
	}
}

// TestMemoryOffHeap: off-heap data needs no reserve, but reduces the memory left for the heap.
func TestMemoryOffHeap(t *testing.T) {
	m := &Memory{probe: func() (uint64, uint64) { return 300 << 20, 500 << 20 }}
	for outside, low := range map[uint64]bool{0: false, 1500 << 20: false} {
		m.Measure(outside, 0)
		if m.short() != low {
			t.Errorf("%d MiB outside: low is %v", outside>>20, !low)
		}
	}
	m.probe = func() (uint64, uint64) { return 300 << 20, 400 << 20 }
	m.Measure(1600<<20, 0)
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
