package cache

import (
	"runtime"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const unit = 1 << 20

// use looks up key, and tries to build an entry of one unit if it is missing. It reports whether the entry
// was cached, and whether it was built.
func use(m *Map[bool], c *Cache, key int) (hit, built bool) {
	e := m.Get(c, strconv.Itoa(key))
	if e == nil || e.Value {
		return e != nil, false
	}
	e.Build(func() (int64, bool) { e.Value = true; return unit, true })
	return false, e.Value
}

// TestLargeWorkingSet cycles through three times as many entries as fit, a pattern on which plain LRU never
// hits. The entries that fit must stay cached, and must give way to a new working set once they have been
// idle for MinIdle.
func TestLargeWorkingSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, m := New(), &Map[bool]{}
		c.SetLimit(8 * unit)
		cycle := func(first, n int) (hits, builds int) {
			for key := first; key < first+n; key++ {
				time.Sleep(resolution)
				if hit, built := use(m, c, key); hit {
					hits++
				} else if built {
					builds++
				}
			}
			return hits, builds
		}
		cycle(0, 24)
		for range 20 {
			if hits, builds := cycle(0, 24); hits != 7 || builds != 0 {
				t.Fatalf("%d hits and %d builds", hits, builds)
			}
		}
		if s := c.Stats(); s.Bytes > s.Limit || s.Bytes != m.Bytes() || s.Evictions != 0 || s.Refusals == 0 {
			t.Errorf("%+v", s)
		}
		time.Sleep(MinIdle)
		cycle(100, 5)
		if hits, _ := cycle(100, 5); hits != 5 {
			t.Errorf("%d hits in the next working set", hits)
		}
	})
}

// TestSetLimit checks that lowering the limit evicts the least recently used entries across all Maps, and
// that the limit cannot be raised again right away.
func TestSetLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, maps := New(), make([]Map[bool], 4)
		for _, i := range []int{0, 1, 2, 3, 0} {
			time.Sleep(resolution)
			use(&maps[i], c, 0)
		}
		c.SetLimit(4*unit + unit/2)
		c.Yield(2 * unit)
		c.Yield(2 * unit) // A second Yield of the same size must not lower the limit any further.
		c.SetLimit(100 * unit)
		for i, want := range []bool{true, false, false, true} {
			if got := maps[i].Bytes() > 0; got != want {
				t.Errorf("entry %d is cached: %v", i, got)
			}
		}
		if got := c.Stats().Limit; got != 2*unit+unit/2 {
			t.Errorf("the limit is %d right after an eviction", got)
		}
		time.Sleep(MinIdle)
		c.SetLimit(100 * unit)
		if c.Stats().Limit != 100*unit {
			t.Errorf("the limit stays at %d", c.Stats().Limit)
		}
		c.Clear()
		if c.Stats().Bytes != 0 {
			t.Errorf("%+v after Clear", c.Stats())
		}
	})
}

func TestMaxEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, m := New(), &Map[bool]{}
		for key := range 3 * MaxEntries {
			time.Sleep(time.Second)
			if hit, _ := use(m, c, 0); !hit && key > 0 {
				t.Fatalf("the entry in use was evicted for %d", key)
			}
			use(m, c, key)
		}
		if got := m.Bytes() / unit; got != MaxEntries {
			t.Errorf("%d entries", got)
		}
	})
}

// TestEndlessBuilds checks that builds that never finish are stopped when the cache is full or their
// entries are evicted.
func TestEndlessBuilds(t *testing.T) {
	c, m := New(), &Map[bool]{}
	limit := int64(8 * StepBytes * runtime.GOMAXPROCS(0))
	c.SetLimit(limit)
	var wg sync.WaitGroup
	for key := range 64 {
		wg.Go(func() {
			if e := m.Get(c, strconv.Itoa(key)); e != nil {
				e.Build(func() (int64, bool) { runtime.Gosched(); return StepBytes, false })
			}
		})
	}
	wg.Wait()
	if s := c.Stats(); s.Bytes > limit || s.Bytes < limit/2 {
		t.Errorf("%+v", s)
	}
	c.Clear()
	m.Get(c, "").Build(func() (int64, bool) { c.Clear(); return StepBytes, false })
	if s := c.Stats(); s.Bytes != 0 {
		t.Errorf("an evicted entry is counted: %+v", s)
	}
}

// TestUnreachableMap checks that the entries of a garbage-collected Map leave the cache without having to
// be evicted.
func TestUnreachableMap(t *testing.T) {
	c := New()
	use(&Map[bool]{}, c, 0)
	for deadline := time.Now().Add(time.Minute); c.Stats().Bytes > 0; runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatalf("%+v", c.Stats())
		}
	}
}
