package vector

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestSmallCollections checks that a collection takes about the memory of its points, and
// retains no buffer of the size of its last batch.
func TestSmallCollections(t *testing.T) {
	const collections, dim, overhead = 50, 384, 4 << 10
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // The second garbage collection empties the sync.Pools.
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	b := newHarness(t, Config{Dir: t.TempDir()})
	for _, count := range []int{1, 128} {
		batch := points(rand.New(rand.NewPCG(1, 1)), 0, count, dim)
		fill := func(name string) {
			b.create(name, dim, record.Cosine)
			b.put(name, batch...)
		}
		// Allocate the memory that all collections share before measuring.
		fill(fmt.Sprint("first", count))
		before := heap()
		for i := range collections {
			fill(fmt.Sprint(count, "-", i))
		}
		if got, most := (heap()-before)/collections, overhead+count*(4*dim+250); got > most {
			t.Errorf("a collection of %d points takes %d bytes, want at most %d", count, got, most)
		}
	}
}

// TestUnindexedReachesZero checks that points that will not be added to a graph are counted in
// Info.Scanned, with a reason, instead of staying in Info.Unindexed forever.
func TestUnindexedReachesZero(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(1, 2))
	b := newHarness(t, Config{MinGraphRows: 300})
	b.create("c", 8, record.Cosine)
	want := func(scanned uint64, reason string) {
		t.Helper()
		b.eventually("nothing is unindexed", func() bool { return b.info("c").Unindexed == 0 })
		if info := b.info("c"); info.Scanned != scanned || !strings.Contains(info.ScannedReason, reason) || (reason == "") != (info.ScannedReason == "") {
			t.Errorf("%+v, want %d scanned because of %q", info, scanned, reason)
		}
	}
	b.put("c", points(rnd, 0, 299, 8)...)
	want(299, "built for 300 vectors")
	b.put("c", points(rnd, 299, 1, 8)...)
	want(0, "")
	b.put("c", Point{ID: "huge", Vector: []float32{1e30, 0, 0, 0, 0, 0, 0, 0}})
	want(1, "extreme values")
	b.put("c", points(rnd, 300, idleRows-1, 8)...)
	want(idleRows, "extended for 64 vectors")

	// Continuous writes delay a build only up to maxPostpone.
	b.put("c", points(rnd, 400, 1, 8)...)
	u := &b.collection("c").maintenance
	u.written.Store(time.Now().Add(time.Hour).UnixNano())
	b.eventually("the build is overdue", func() bool {
		u.job.Lock()
		defer u.job.Unlock()
		if !u.postponed.IsZero() {
			u.postponed = u.postponed.Add(-maxPostpone)
		}
		return b.info("c").Unindexed == 0
	})
	want(1, "extreme values")
}
