package tuning

import (
	"math"
	"os"
	"runtime/metrics"
	"syscall"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
)

// addressableMemory returns how much memory the Go runtime can use under ulimit -v, or math.MaxInt64 if
// there is no such limit. A third of the available address space is held back for heap fragmentation, and
// for threads and SQL queries that start later.
func addressableMemory() int64 {
	limit, used, limited := memory.AddressSpace()
	if !limited {
		return math.MaxInt64
	}
	mapped := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	metrics.Read(mapped)
	return (limit - used + int64(mapped[0].Value.Uint64())) / 3 * 2
}

// LimitArenas re-executes the program with MALLOC_ARENA_MAX=1 if its address space is limited. In a build
// with cgo, glibc would otherwise reserve a 64 MiB arena for each thread. The exec is needed because glibc
// reads the variable only at startup.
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
