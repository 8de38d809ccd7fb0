package tuning

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
	"github.com/kissvdb/kissvdb/internal/resources"
	"github.com/kissvdb/kissvdb/node/host"
)

// These constants tune the garbage collector. Go's default is to collect when the heap has doubled. With a
// small store, the garbage from requests would then trigger many collections per second, while a large
// store would need twice its size in memory.
const (
	// Between collections, a small heap may grow to twice its live size plus garbageHeadroom, up to about
	// smallHeap.
	smallHeap       = 256 << 20
	garbageHeadroom = 48 << 20
	// No heap may grow by more than garbageHeadroom plus scanFactor times the memory that the collector has to scan.
	scanFactor = 8
	// largeHeapPercent is the GOGC value at the boundary between small and large heaps. A heap above
	// smallHeap gets at most this value, and a smaller heap gets at least this value unless it has little to scan.
	largeHeapPercent = 50
	maxPercent       = 1200 // the highest GOGC for any heap
	gcTunePeriod     = 2 * time.Second

	// These constants decide when the process releases free memory to the operating system. The process is
	// idle while it allocates less than idleGarbage per gcTunePeriod. After being idle for shortIdle, it
	// releases memory if it has allocated more than minReclaim since the last release.
	//
	// Releasing memory splits the heap's huge pages, which slows down later requests, so a busy process
	// does it less eagerly. The process is busy once it has allocated busyGarbage since the last release.
	// Its heap is then backed by huge pages again, and it must be idle for longIdle before the next
	// release.
	idleGarbage = 4 << 20
	minReclaim  = 16 << 20
	busyGarbage = 2 * garbageHeadroom
	shortIdle   = 8 * time.Second
	longIdle    = 30 * time.Second

	// If at least minEnded goroutines have exited, an idle process releases memory to the operating system
	// even if it has allocated less than minReclaim.
	minEnded = 100

	// minHugeLimit is the lowest memory limit with which the heap gets huge pages.
	minHugeLimit = 4 * smallHeap
)

// prepareHeap arranges for huge pages to back the memory into which the heap will grow next, up to smallHeap
// bytes. The short-lived allocations of requests keep reusing that memory. prepareHeap does nothing if GOGC
// is set or if the memory limit is below minHugeLimit.
func prepareHeap() memory.Heap {
	if os.Getenv("GOGC") != "" || resources.HeapLimit() < minHugeLimit {
		return nil
	}
	return memory.Prepare(smallHeap)
}

// Economize lowers GOGC to keep the heap small. It is meant for commands that may share a container's
// memory with a running node. Their heap is small, so frequent collections are cheap.
func Economize() {
	const percent = 30
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

// activity tracks the allocations of the process to decide when to release memory to the operating system.
type activity struct {
	// These fields hold the total number of bytes that the process had allocated at two moments: at the
	// previous call of observe (last), and when it last released memory (released).
	last, released uint64
	// garbage is the number of bytes allocated since the process last released memory. Periods in which the
	// process was idle are not counted.
	garbage    uint64
	idle       time.Duration
	goroutines int // the peak number of goroutines since the last release
}

// observe is called once per gcTunePeriod with the live heap size, the cumulative bytes allocated, and the
// number of goroutines. It reports whether the process has just become busy, and whether to release memory
// now. A drop in goroutines can trigger a release too, because closing connections allocates little but may
// free much memory.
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
		// SetGCPercent briefly stops the world, so call it only if the value changes by more than 10%.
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
			metrics.Read(heap[:2]) // Between collections, the scannable size would include garbage.
			switch busy, release := process.observe(live.Uint64(), allocated.Uint64(), runtime.NumGoroutine()); {
			case busy:
				prepared.Collapse()
			case release:
				prepared.DisableHugePages()
				// It takes two collections to empty a sync.Pool. FreeOSMemory runs the second.
				runtime.GC()
				debug.FreeOSMemory()
			}
		}
	}
}

// gcPercent returns the GOGC value for a heap, given its live size and its scannable size in bytes. A heap
// with little to scan, such as a heap full of vectors or of the copies of a large request, is cheap to collect and gets a
// lower value.
func gcPercent(live, scanned uint64) int {
	live = max(live, 1)
	headroom := live * largeHeapPercent / 100
	if live >= smallHeap {
		headroom = min(headroom, max(scanned, smallHeap))
	} else {
		headroom = max(headroom, min(live+garbageHeadroom, smallHeap-live))
	}
	headroom = min(headroom, garbageHeadroom+scanFactor*scanned)
	return int(min(max(headroom*100/live, 1), maxPercent))
}
