// Package tuning adapts the Go runtime to a node. Everything here affects the whole process,
// so only package main uses it. It respects GOGC, GOMAXPROCS and GOMEMLIMIT if the user has set them.
//
//	gc.go            GOGC, huge pages for the heap, and returning memory to the system
//	memlimit.go      the memory limit, which follows the machine and its cgroups
//	addresses.go     running under a limit of the address space
//	sysmon_linux.go  fewer wakeups of the scheduler's monitor
package tuning

import (
	"context"
	"os"
	"runtime"

	"github.com/kissvdb/kissvdb/internal/resources"
)

// Start tunes the scheduler, the memory limit and the garbage collector, and keeps adjusting the memory
// limit and the collector until ctx ends. It returns the number of threads that may build vector graphs, and
// a value for node.Config.MemoryLimit. A process may call Start only once, while it is idle.
func Start(ctx context.Context) (builders int, memoryLimit func() uint64) {
	throttleSysmon()
	memoryLimit, follow := limitMemory("/")
	go follow(ctx)
	// prepareHeap must run after limitMemory, because it reads the memory limit.
	go tuneGC(ctx, prepareHeap())
	return addBuilders(), memoryLimit
}

// maxBuilders is the maximum number of threads that build vector graphs.
const maxBuilders = 4

// addBuilders returns the number of threads that build vector index graphs, which depends on the number of
// cores. It raises GOMAXPROCS by that number, unless the user has set GOMAXPROCS. The builders then cannot
// occupy all processor slots (Ps) of Go's scheduler and make requests wait; the operating system decides
// which threads run. The builders pause when other threads need the cores.
func addBuilders() int {
	cores := resources.Cores()
	builders := min(cores, maxBuilders)
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(cores + builders)
	}
	return builders
}
