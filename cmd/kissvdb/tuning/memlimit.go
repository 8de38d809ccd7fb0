package tuning

import (
	"bytes"
	"context"
	"math"
	"os"
	"path"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"time"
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
// and is nil if there is none. follow keeps adjusting the limit as off-heap usage changes, until ctx ends.
func limitMemory(root string) (total func() uint64, follow func(ctx context.Context)) {
	configured, machine := debug.SetMemoryLimit(-1), machineMemory(root)
	if os.Getenv("GOMEMLIMIT") == "off" || machine == math.MaxInt64 {
		return nil, func(context.Context) {}
	}
	limit := func() int64 { return heapLimit(configured, min(machine, addressableMemory()), outsideMemory(root)) }
	total = func() uint64 { return uint64(heapLimit(configured, min(machine, addressableMemory()), 0)) }
	set := limit()
	debug.SetMemoryLimit(set)
	return total, func(ctx context.Context) {
		tick := time.NewTicker(limitsPeriod)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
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

// machineMemory returns the lowest of the machine's memory and the cgroup limits of this process, or
// math.MaxInt64 if all are unknown. root is "/" except in tests.
func machineMemory(root string) int64 {
	least := int64(math.MaxInt64)
	if total := readSizeField(path.Join(root, "proc/meminfo"), "MemTotal:"); total > 0 {
		least = total
	}
	groups, _ := os.ReadFile(path.Join(root, "proc/self/cgroup"))
	// A line looks like "0::/a/b" in cgroup v2, or "5:memory:/a/b" in cgroup v1.
	for line := range bytes.Lines(groups) {
		part := bytes.SplitN(bytes.TrimSpace(line), []byte(":"), 3)
		if len(part) < 3 {
			continue
		}
		// memory.high counts as a limit too, because above it the kernel throttles the process until it
		// hardly runs.
		tree, files := "sys/fs/cgroup", []string{"memory.max", "memory.high"}
		// In cgroup v1, several controllers can share a hierarchy, as in "cpu,memory".
		if slices.Contains(strings.Split(string(part[1]), ","), "memory") {
			tree, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		} else if len(part[1]) > 0 {
			continue
		}
		// Walk up to the root, because the limits of all ancestor cgroups apply too. Inside a container,
		// the container's own cgroup is mounted as the root.
		for group := path.Join("/", string(part[2])); ; group = path.Dir(group) {
			for _, file := range files {
				text, _ := os.ReadFile(path.Join(root, tree, group, file))
				if limit, err := strconv.ParseInt(string(bytes.TrimSpace(text)), 10, 64); err == nil && limit > 0 {
					least = min(least, limit)
				}
			}
			least = min(least, inheritedLimit(path.Join(root, tree, group)))
			if group == "/" {
				break
			}
		}
	}
	return least
}

// inheritedLimit returns the lowest memory limit of the cgroup in dir and its ancestors, including
// ancestors that a container cannot see. Only cgroup v1 reports this value. The result is math.MaxInt64 if
// it is unknown.
func inheritedLimit(dir string) int64 {
	text, _ := os.ReadFile(path.Join(dir, "memory.stat"))
	_, rest, _ := strings.Cut(string(text), "hierarchical_memory_limit ")
	number, _, _ := strings.Cut(rest, "\n")
	if limit, err := strconv.ParseInt(number, 10, 64); err == nil && limit > 0 {
		return limit
	}
	return math.MaxInt64
}

// outsideMemory returns approximately how much memory this process uses outside of the
// Go runtime.
func outsideMemory(root string) int64 {
	own := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(own)
	resident := readSizeField(path.Join(root, "proc/self/status"), "RssAnon:")
	return max(0, resident-int64(own[0].Value.Uint64()-own[1].Value.Uint64()))
}

// readSizeField reads a line such as "MemTotal: 123 kB" from a file in /proc, and returns the size in
// bytes. It returns 0 if there is no line with the given name.
func readSizeField(file, name string) int64 {
	text, _ := os.ReadFile(file)
	_, rest, _ := bytes.Cut(text, []byte(name))
	line, _, _ := bytes.Cut(rest, []byte("kB"))
	n, _ := strconv.ParseInt(string(bytes.TrimSpace(line)), 10, 64)
	return n << 10
}
