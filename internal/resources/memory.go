package resources

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
)

// Memory returns the lowest of the machine's memory and the current cgroup limits of this process, or math.MaxInt64
// if all are unknown. root is "/" except in tests.
//
// complete is false if a file could not be read, for example for lack of file descriptors. The result may then be
// too high.
func Memory(root string) (bytes int64, complete bool) {
	k := kernel{root: root}
	least := int64(math.MaxInt64)
	if total := k.number("proc/meminfo", "MemTotal:"); total > 0 {
		least = total << 10
	}
	// A line looks like "0::/a/b" in cgroup v2, or "5:memory:/a/b" in cgroup v1.
	for line := range strings.Lines(k.read("proc/self/cgroup")) {
		part := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(part) < 3 {
			continue
		}
		controllers, group := part[1], part[2]
		switch {
		case controllers == "":
			least = min(least, k.limitV2(group))
		case slices.Contains(strings.Split(controllers, ","), "memory"):
			least = min(least, k.limitV1(group))
		}
	}
	return least, !k.failed
}

// OutsideHeap returns approximately how many bytes this process uses outside of the Go runtime. root is "/" except
// in tests.
func OutsideHeap(root string) int64 {
	own := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(own)
	k := kernel{root: root}
	resident := k.number("proc/self/status", "RssAnon:") << 10
	return max(0, resident-int64(own[0].Value.Uint64()-own[1].Value.Uint64()))
}

// kernel reads the files of /proc and /sys.
type kernel struct {
	root   string
	failed bool // whether a read has failed although the file is neither missing nor forbidden
}

// limitV2 returns the memory limit of a group in cgroup v2, or math.MaxInt64 if it has none.
func (k *kernel) limitV2(group string) int64 {
	least := int64(math.MaxInt64)
	for _, dir := range ancestry("sys/fs/cgroup", group) {
		// memory.high counts as a limit too, because above it the kernel throttles the process until it
		// hardly runs.
		for _, file := range []string{"memory.max", "memory.high"} {
			if limit := k.number(path.Join(dir, file), ""); limit > 0 {
				least = min(least, limit)
			}
		}
	}
	return least
}

// limitV1 is like limitV2 for cgroup v1.
func (k *kernel) limitV1(group string) int64 {
	least := int64(math.MaxInt64)
	for _, dir := range ancestry("sys/fs/cgroup/memory", group) {
		if limit := k.number(path.Join(dir, "memory.limit_in_bytes"), ""); limit > 0 {
			least = min(least, limit)
		}
		// This value covers all ancestors, including those that a container cannot see.
		if limit := k.number(path.Join(dir, "memory.stat"), "hierarchical_memory_limit "); limit > 0 {
			return min(least, limit)
		}
	}
	return least
}

// ancestry returns the directories of a cgroup and of its ancestors, whose limits apply too. Inside a container, the
// container's own cgroup is mounted as the root of the tree.
func ancestry(tree, group string) (dirs []string) {
	for group = path.Join("/", group); group != "/"; group = path.Dir(group) {
		dirs = append(dirs, path.Join(tree, group))
	}
	return append(dirs, tree)
}

// number returns the number that follows label in a file, or 0 if there is none.
func (k *kernel) number(file, label string) int64 {
	_, rest, _ := strings.Cut(k.read(file), label)
	line, _, _ := strings.Cut(rest, "\n")
	n, _ := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(line, "kB")), 10, 64)
	return n
}

// read returns the contents of a file, or "" if it cannot be read.
func (k *kernel) read(file string) string {
	text, err := os.ReadFile(path.Join(k.root, file))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		k.failed = true
	}
	return string(text)
}
