package main

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
)

// Tuning of the garbage collector. By default, it runs when the heap has doubled. With
// a small store, it would run many times per second because of the garbage of requests;
// a large store would need twice its size.
const (
	smallHeap        = 256 << 20 // up to this size, a heap may double and grow by garbageRoom
	garbageRoom      = 48 << 20
	largeHeapPercent = 50   // GOGC for a larger heap, at most
	maxPercent       = 1200 // maximum of GOGC
	gcTunePeriod     = 2 * time.Second

	// A process that allocates less than idleGarbage in a period is idle. After shortRest, it
	// returns memory to the system, if it has at least minReclaim. That splits its huge pages and
	// makes the next requests slower. So one that has allocated hardWork since the last time gets
	// huge pages again, and waits for longRest.
	idleGarbage = 4 << 20
	minReclaim  = 16 << 20
	hardWork    = 2 * garbageRoom
	shortRest   = 8 * time.Second
	longRest    = 30 * time.Second

	// minHugeLimit is the least memory limit under which the heap gets huge pages.
	minHugeLimit = 4 * smallHeap
)

// prepareHeap puts the part of the heap on huge pages that the garbage of requests passes through.
func prepareHeap() memory.Heap {
	if os.Getenv("GOGC") != "" || debug.SetMemoryLimit(-1) < minHugeLimit {
		return nil
	}
	return memory.Prepare(smallHeap)
}

// activity decides from a process's allocations when it returns memory to the system.
type activity struct {
	last, tidied uint64 // bytes allocated at the last look, and when memory was returned
	work         uint64 // bytes allocated since then in periods that were not idle
	idle         time.Duration
	again        bool // memory was returned only once since the last burst
}

// look is called after each period, with the bytes that are in use and those ever allocated.
// It reports whether the process has begun to work hard, and whether to return memory.
// Memory is returned twice, because connections that close some time after a burst cause little
// garbage, but may have held much memory.
func (a *activity) look(live, allocated uint64) (busy, tidy bool) {
	garbage := allocated - a.last
	a.last = allocated
	if garbage >= idleGarbage {
		busy = a.work < hardWork && a.work+garbage >= hardWork
		a.work, a.idle = a.work+garbage, 0
		return busy, false
	}
	a.idle += gcTunePeriod
	rested := a.idle >= longRest || a.idle >= shortRest && a.work < hardWork
	burst := allocated-a.tidied > max(minReclaim, live/8)
	if tidy = rested && (burst || a.again); tidy {
		*a = activity{last: allocated, tidied: allocated, again: burst}
	}
	return false, tidy
}

// tuneGC adapts GOGC to the heap until ctx ends, and returns memory to the system after
// a burst. It does nothing if the user has set GOGC.
func tuneGC(ctx context.Context, prepared memory.Heap) {
	if os.Getenv("GOGC") != "" {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	metrics.Read(heap)
	live, allocated, scanned := &heap[0].Value, &heap[1].Value, &heap[2].Value
	process := activity{last: allocated.Uint64(), tidied: allocated.Uint64()}
	tick := time.NewTicker(gcTunePeriod)
	defer tick.Stop()
	collected := nextCollection()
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
			collected = nextCollection()
			metrics.Read(heap)
		case <-tick.C:
			metrics.Read(heap)
			switch busy, tidy := process.look(live.Uint64(), allocated.Uint64()); {
			case busy:
				prepared.Collapse()
			case tidy:
				prepared.DisableHugePages()
				runtime.GC() // pools are only emptied by the second collection
				debug.FreeOSMemory()
			}
		}
	}
}

// nextCollection returns a channel that is closed after the next garbage collection.
func nextCollection() <-chan struct{} {
	done := make(chan struct{})
	runtime.AddCleanup(new(*byte), func(done chan struct{}) { close(done) }, done)
	return done
}

// gcPercent returns GOGC for a heap with live bytes in use, of which the collector scans
// some. If it has little to scan, as with many vectors, it may run often.
func gcPercent(live, scanned uint64) int {
	if live >= smallHeap {
		return int(min(max(scanned, smallHeap)*100/live, largeHeapPercent))
	}
	room := min(live+garbageRoom, smallHeap-live)
	return int(min(max(room*100/max(live, 1), largeHeapPercent), maxPercent))
}
