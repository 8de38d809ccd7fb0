package main

import (
	"regexp"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// quiesce returns when all other goroutines are blocked, so that no file changes until the caller blocks too. Unlike
// synctest.Wait, it accepts goroutines that wait for a mutex, which the caller may hold. It requires that there is only
// one processor.
//
// The scheduler's counts are cheap to poll, but they miss two kinds of goroutines that resume by themselves:
//
//   - One that returns from a system call is briefly in neither count. A dump of all stacks shows it.
//   - One that waits for the garbage collector counts as blocked. The dump is therefore valid only if no collection was
//     running.
func quiesce() {
	for {
		collections := awaitIdle()
		if othersAreActive() {
			continue
		}
		// A change of the collector's setting waits for the end of a running collection.
		debug.SetGCPercent(debug.SetGCPercent(-1))
		if awaitIdle() == collections {
			return
		}
	}
}

// awaitIdle waits until the scheduler counts no goroutine as runnable or in a system call. It returns the number of
// garbage collections that have ended.
func awaitIdle() (collections uint64) {
	samples := []metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/sched/goroutines/runnable:goroutines"},
		{Name: "/sched/goroutines/not-in-go:goroutines"},
	}
	for {
		runtime.Gosched()
		metrics.Read(samples)
		if samples[1].Value.Uint64()+samples[2].Value.Uint64() == 0 {
			return samples[0].Value.Uint64()
		}
	}
}

// activeGoroutine matches the heading of a goroutine that is not blocked, unless it is the first in a dump of stacks.
var activeGoroutine = regexp.MustCompile(`\n\ngoroutine \d+ [^[\n]*\[(running|runnable|syscall|preempted)`)

// stacks is the buffer of othersAreActive. It is reused, because a large allocation could start a collection each time.
var stacks = make([]byte, 64<<10)

// othersAreActive stops the world, and reports whether any goroutine but the caller is not blocked. It is not safe for
// concurrent use.
func othersAreActive() bool {
	for {
		if n := runtime.Stack(stacks, true); n < len(stacks) {
			return activeGoroutine.Match(stacks[:n])
		}
		stacks = make([]byte, 4*len(stacks))
	}
}
