package memory

import (
	"runtime"
	"runtime/debug"
)

const (
	prepareStep = 64 << 20
	maxPrepared = 1 << 30
)

// Heap is a part of the addresses of Go's heap, which the runtime never gives up.
type Heap []span

// Prepare makes the next size bytes that the heap grows by come from huge pages, up to
// maxPrepared. With small pages, the system needs about as long to provide them as the program to
// fill them. Until they are used, they take no memory.
func Prepare(size int64) Heap {
	var steps [][]byte
	var heap Heap
	limit := debug.SetMemoryLimit(-1) / 2 // beyond it, the collector would run all the time
	for left := min(size, maxPrepared, limit); left >= prepareStep; left -= prepareStep {
		step := Make[byte](prepareStep)
		steps, heap = append(steps, step), append(heap, hugePagesOf(step))
	}
	if len(steps) == 0 {
		return nil
	}
	runtime.KeepAlive(steps)
	runtime.GC() // frees them, so that everything may use their memory
	return heap
}

// DisableHugePages is called before memory is returned to the system, which would otherwise slowly fill
// the gaps again to make huge pages.
func (h Heap) DisableHugePages() {
	for _, s := range h {
		s.advise(false)
	}
}

// Collapse undoes DisableHugePages, and moves what is in use to huge pages. It may wait for the system
// to find some.
func (h Heap) Collapse() {
	for _, s := range h {
		s.advise(true)
		s.collapse()
	}
}
