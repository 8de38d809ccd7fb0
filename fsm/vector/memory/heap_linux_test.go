package memory

import (
	"fmt"
	"os"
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
