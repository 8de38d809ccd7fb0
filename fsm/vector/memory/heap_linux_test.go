package memory

import (
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

func TestHeapAsksForHugePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("needs a kernel with transparent huge pages")
	}
	heap := Prepare(2 * prepareStep)
	if len(heap) != 2 {
		t.Fatalf("%d parts", len(heap))
	}
	want := func(after, flag string) {
		for _, s := range heap {
			if got := flagsAt(t, s.start); !slices.Contains(got, flag) {
				t.Errorf("after %s: flags %v, want %s", after, got, flag)
			}
		}
	}
	want("Prepare", "hg")
	heap.DisableHugePages()
	want("DisableHugePages", "nh")
	heap.Collapse()
	want("Collapse", "hg")
}

// TestPrepareTakesNoMemory prepares pages that have been allocated before, which the runtime
// does not know to be zero.
func TestPrepareTakesNoMemory(t *testing.T) {
	debug.FreeOSMemory()
	before := resident(t)
	for range 2 {
		Prepare(2 * prepareStep)
	}
	if grown := resident(t) - before; grown > prepareStep/2 {
		t.Errorf("the process has grown by %d MiB", grown>>20)
	}
}

// resident returns the bytes of this process that are in memory.
func resident(t *testing.T) int {
	t.Helper()
	var size, pages int
	statm, err := os.ReadFile("/proc/self/statm")
	if err == nil {
		_, err = fmt.Sscan(string(statm), &size, &pages)
	}
	if err != nil {
		t.Fatal(err)
	}
	return pages * os.Getpagesize()
}

// flagsAt returns the flags of the mapping at an address.
func flagsAt(t *testing.T, address uintptr) []string {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	inside := false
	for line := range strings.Lines(string(maps)) {
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err == nil {
			inside = from <= address && address < to
		} else if flags, ok := strings.CutPrefix(line, "VmFlags:"); ok && inside {
			return strings.Fields(flags)
		}
	}
	return nil
}
