package tuning

import (
	"math"
	"os"
	"runtime/metrics"
	"syscall"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
)

// addressableMemory returns how much memory the Go runtime can use under ulimit -v;
// math.MaxInt64 = there is no such limit. A third of what it could map is left for gaps in its
// heap, and for threads and SQL queries that start later.
func addressableMemory() int64 {
	limit, used, limited := memory.AddressSpace()
	if !limited {
		return math.MaxInt64
	}
	mapped := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	metrics.Read(mapped)
	return (limit - used + int64(mapped[0].Value.Uint64())) / 3 * 2
}

// LimitArenas executes the program again with one malloc arena if its address space is limited.
// In a build with cgo, glibc reserves 64 MiB for each thread, and reads the variable only at the start.
func LimitArenas() {
	const variable = "MALLOC_ARENA_MAX"
	if _, _, limited := memory.AddressSpace(); !limited {
		return
	}
	_, set := os.LookupEnv(variable)
	if program, err := os.Executable(); err == nil && !set {
		// On failure, the process continues unchanged.
		_ = syscall.Exec(program, os.Args, append(os.Environ(), variable+"=1"))
	}
}
