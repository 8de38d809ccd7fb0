package memory

import (
	"bytes"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

func TestHeapAsksForHugePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("this machine has no transparent huge pages")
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

// TestPrepareTakesNoMemory checks that Prepare does not make its pages resident. The second call gets pages
// that were allocated before, which an ordinary allocation would touch in order to zero them.
func TestPrepareTakesNoMemory(t *testing.T) {
	debug.FreeOSMemory()
	for range 2 {
		for _, s := range Prepare(2 * prepareStep) {
			if n := resident(t, s); n > prepareStep/2 {
				t.Errorf("%d of %d MiB are in memory", n>>20, s.size>>20)
			}
		}
	}
}

// resident returns how many bytes of s are in physical memory. The test cannot use the resident size of the
// whole process, which includes the race detector's shadow memory.
func resident(t *testing.T, s span) int {
	t.Helper()
	pages := make([]byte, int(s.size)/os.Getpagesize())
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, s.start, s.size, uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	return bytes.Count(pages, []byte{1}) * os.Getpagesize()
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
