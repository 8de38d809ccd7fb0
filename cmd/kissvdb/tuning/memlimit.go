package tuning

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/resources"
	"github.com/kissvdb/kissvdb/node/host"
)

const (
	// machineShare is how much of the machine's or container's memory the node may use,
	// in percent. The system needs the rest for the network and for files.
	machineShare = 90
	// limitStep is the smallest change, in bytes, for which the runtime's memory limit is updated.
	limitStep    = 8 << 20
	minLimit     = 64 << 20
	limitsPeriod = 2 * time.Second
)

// limitMemory sets the memory limit of the Go runtime. It takes the lowest of GOMEMLIMIT, the memory of the
// container or machine, and the address space, and subtracts the memory that SQLite and the vector graphs
// use outside the Go heap. GOMEMLIMIT=off disables the limit. total returns the limit before the subtraction,
// and is nil if there is none. Until ctx ends, follow adjusts both limits when the container is resized or the
// usage outside the heap changes.
func limitMemory(root string) (total func() uint64, follow func(ctx context.Context)) {
	configured := resources.HeapLimit()
	initial, _ := resources.Memory(root)
	if os.Getenv("GOMEMLIMIT") == "off" || initial == math.MaxInt64 {
		return nil, func(context.Context) {}
	}
	var machine atomic.Int64
	machine.Store(initial)
	usable := func() int64 { return min(machine.Load(), addressableMemory()) }
	limit := func() int64 { return heapLimit(configured, usable(), resources.OutsideHeap(root)) }
	total = func() uint64 { return uint64(heapLimit(configured, usable(), 0)) }
	set := limit()
	debug.SetMemoryLimit(set)
	return total, func(ctx context.Context) {
		tick := time.NewTicker(limitsPeriod)
		defer tick.Stop()
		for collected := host.NextCollection(); ; {
			select {
			case <-ctx.Done():
				return
			case <-collected:
				// Queries can take their memory in much less than limitsPeriod, while their garbage fills the heap.
				collected = host.NextCollection()
			case <-tick.C:
				// A limit that cannot be read at the moment has not been lifted.
				if bytes, complete := resources.Memory(root); complete || bytes < machine.Load() {
					machine.Store(bytes)
				}
			}
			if want := limit(); want < set-limitStep || want > set+limitStep {
				debug.SetMemoryLimit(want)
				set = want
			}
		}
	}
}

// heapLimit returns the limit for the Go heap, given the configured GOMEMLIMIT, the machine's memory, and
// the bytes in use outside the heap.
func heapLimit(configured, machine, outside int64) int64 {
	return min(configured, max(min(configured, machine/100*machineShare)-outside, minLimit))
}
