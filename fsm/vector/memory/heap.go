package memory

import (
	"runtime"
	"strings"
	"unsafe"

	"github.com/kissvdb/kissvdb/internal/resources"
)

const (
	prepareStep = 64 << 20
	maxPrepared = 1 << 30
)

// Heap is a set of address ranges in the Go heap, which the runtime never unmaps.
type Heap []span

// Prepare backs the next size bytes of heap growth, up to maxPrepared, with huge pages. With
// small pages, the page faults take about as long as filling the memory. The pages take no
// memory until they are used.
func Prepare(size int64) Heap {
	var steps [][]byte
	var heap Heap
	// Stay below half of the memory limit, or the garbage collector would run constantly.
	limit := resources.HeapLimit() / 2
	for left := min(size, maxPrepared, limit); left >= prepareStep; left -= prepareStep {
		step := untouched(prepareStep)
		pages := hugePagesOf(step)
		pages.advise(true)
		steps, heap = append(steps, step), append(heap, pages)
	}
	if len(steps) == 0 {
		return nil
	}
	runtime.KeepAlive(steps)
	// Free the buffers, so that later allocations reuse their addresses.
	runtime.GC()
	return heap
}

// untouched allocates size bytes without zeroing them. The built-in make would zero the whole allocation,
// and so fault in every page, if any of its pages had been used before.
func untouched(size int) []byte {
	var b strings.Builder
	b.Grow(size)
	// Write one byte, because an empty string need not point to the buffer.
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), size)
}

// DisableHugePages turns off huge pages for h. Call it before returning free memory to the kernel.
// Otherwise the kernel gradually merges the remaining small pages into huge pages, which makes the returned
// memory resident again.
func (h Heap) DisableHugePages() {
	for _, s := range h {
		s.advise(false)
	}
}

// Collapse undoes DisableHugePages and moves the memory in use to huge pages. It may block
// while the kernel compacts memory.
func (h Heap) Collapse() {
	for _, s := range h {
		s.advise(true)
		s.collapse()
	}
}
