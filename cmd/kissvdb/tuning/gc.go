package tuning

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
	"github.com/kissvdb/kissvdb/node/host"
)

// Tuning of the garbage collector. By default, it runs when the heap has doubled. With
// a small store, it would run many times per second because of the garbage of requests;
// a large store would need twice its size.
const (
	smallHeap        = 256 << 20 // up to this size, a heap may double and grow by garbageHeadroom
	garbageHeadroom  = 48 << 20
	largeHeapPercent = 50   // GOGC for a larger heap, at most
	maxPercent       = 1200 // maximum of GOGC
	gcTunePeriod     = 2 * time.Second

	// A process that allocates less than idleGarbage in a period is idle. After shortIdle, it
	// returns memory to the system, if it has at least minReclaim. That splits its huge pages and
	// makes the next requests slower. So one that has allocated busyGarbage since the last time gets
	// huge pages again, and waits for longIdle.
	idleGarbage = 4 << 20
	minReclaim  = 16 << 20
	busyGarbage = 2 * garbageHeadroom
	shortIdle   = 8 * time.Second
	longIdle    = 30 * time.Second

	// minEnded is how many goroutines must have ended for that without minReclaim.
	minEnded = 100

	// minHugeLimit is the lowest memory limit with which the heap gets huge pages.
	minHugeLimit = 4 * smallHeap
)

// prepareHeap puts the part of the heap on huge pages that the garbage of requests passes through.
func prepareHeap() memory.Heap {
	if os.Getenv("GOGC") != "" || debug.SetMemoryLimit(-1) < minHugeLimit {
		return nil
	}
	return memory.Prepare(smallHeap)
}

// Economize makes the heap grow little between collections, for a command that may run beside a node
// in its container. Such a heap is small, so collections are cheap.
func Economize() {
	const percent = 30
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

// activity decides from a process's allocations when it returns memory to the system.
type activity struct {
	last, released uint64 // bytes allocated at the last observation, and when memory was returned
	garbage        uint64 // bytes allocated since then in periods that were not idle
	idle           time.Duration
	goroutines     int // the most since memory was returned
}

// observe is called after each period, with the bytes that are in use and those ever allocated.
// It reports whether the process has become busy, and whether to return memory.
// Goroutines that have ended count too: connections that close cause little garbage, but may have
// held much memory.
func (a *activity) observe(live, allocated uint64, goroutines int) (busy, release bool) {
	a.goroutines = max(a.goroutines, goroutines)
	delta := allocated - a.last
	a.last = allocated
	if delta >= idleGarbage {
		busy = a.garbage < busyGarbage && a.garbage+delta >= busyGarbage
		a.garbage, a.idle = a.garbage+delta, 0
		return busy, false
	}
	a.idle += gcTunePeriod
	idle := a.idle >= longIdle || a.idle >= shortIdle && a.garbage < busyGarbage
	burst := allocated-a.released > max(minReclaim, live/8)
	ended := a.goroutines-goroutines >= minEnded
	if release = idle && (burst || ended); release {
		*a = activity{last: allocated, released: allocated, goroutines: goroutines}
	}
	return false, release
}

// tuneGC adapts GOGC to the heap until ctx ends, and returns memory to the system after
// a burst. It does nothing if the user has set GOGC.
func tuneGC(ctx context.Context, prepared memory.Heap) {
	if os.Getenv("GOGC") != "" {
		return
	}
	heap := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/scan/heap:bytes"},
	}
	metrics.Read(heap)
	live, allocated, scanned := &heap[0].Value, &heap[1].Value, &heap[2].Value
	process := activity{last: allocated.Uint64(), released: allocated.Uint64()}
	tick := time.NewTicker(gcTunePeriod)
	defer tick.Stop()
	collected := host.NextCollection()
	for set := 0; ; {
		// Setting it stops all goroutines for a moment, so do it only if it matters.
		if want := gcPercent(live.Uint64(), scanned.Uint64()); want < set*9/10 || want > set*11/10 {
			debug.SetGCPercent(want)
			set = want
		}
		select {
		case <-ctx.Done():
			return
		case <-collected:
			collected = host.NextCollection()
			metrics.Read(heap)
		case <-tick.C:
			metrics.Read(heap)
			switch busy, release := process.observe(live.Uint64(), allocated.Uint64(), runtime.NumGoroutine()); {
			case busy:
				prepared.Collapse()
			case release:
				prepared.DisableHugePages()
				runtime.GC() // pools are only emptied by the second collection
				debug.FreeOSMemory()
			}
		}
	}
}

// gcPercent returns GOGC for a heap with live bytes in use, of which the collector scans
// some. If it has little to scan, as with many vectors, it may run often.
func gcPercent(live, scanned uint64) int {
	if live >= smallHeap {
		return int(min(max(scanned, smallHeap)*100/live, largeHeapPercent))
	}
	headroom := min(live+garbageHeadroom, smallHeap-live)
	return int(min(max(headroom*100/max(live, 1), largeHeapPercent), maxPercent))
}
