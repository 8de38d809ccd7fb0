// Package resources measures the cores and the memory that this process may use. Other packages ask it instead of
// the Go runtime, whose settings cmd/kissvdb/tuning changes.
package resources

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// initialProcessors is GOMAXPROCS before the program has raised it. It never changes.
var initialProcessors = Processors()

// Cores returns the number of cores on which the process can compute at once. It respects the variable GOMAXPROCS,
// and the CPU limit that the container had at startup. The runtime rounds that limit up to at least two cores.
func Cores() int { return min(initialProcessors, Processors()) }

// Processors returns the number of goroutines that Go's scheduler runs at once. A node has more processors than
// Cores, so that the threads that build vector graphs cannot occupy all of them.
func Processors() int { return runtime.GOMAXPROCS(0) }

// BulkCores returns the number of cores that a long computation may keep busy without stalling short requests. It
// leaves them one of the scheduler's processors. Under a CPU limit it also leaves them a core, because the kernel
// suspends all threads of a process that has used up its quota.
func BulkCores() int {
	cores := Cores()
	if cores == Processors() || cores < runtime.NumCPU() {
		cores--
	}
	return max(cores, 1)
}

// HeapLimit returns the bytes that the Go runtime may use, or math.MaxInt64 if there is no limit. In a node, it
// follows the container's limit and the memory in use outside of the heap, so callers should not keep the result.
func HeapLimit() int64 { return debug.SetMemoryLimit(-1) }

// FreeHeap returns the part of HeapLimit that the objects which survived the last garbage collection leave free.
func FreeHeap() int64 {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	return max(HeapLimit()-int64(live[0].Value.Uint64()), 0)
}
