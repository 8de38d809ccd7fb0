package memory

import (
	"runtime"
	"sync"
)

// Region is memory outside the Go heap that grows in place, so that its content is never
// copied. Only the pages that were touched take memory. It is freed when the Region is garbage
// collected; slices of it do not keep it alive.
type Region struct {
	all []byte // reserved addresses

	mu    sync.Mutex
	ready int // bytes that may be accessed
	used  int
}

// Reserve returns an empty region with space for size bytes, or nil if the system cannot
// provide one.
func Reserve(size int) *Region {
	if !CanMap(int64(size)) {
		return nil
	}
	all := reserve((size + hugePage - 1) / hugePage * hugePage)
	if all == nil {
		return nil
	}
	r := &Region{all: all}
	runtime.AddCleanup(r, free, all)
	return r
}

// Extend grows the region and returns its whole content. The arguments are the expected current size and
// the new size. Extend returns nil if there is no space, or if the current size is not as expected because
// another user has extended the region.
func (r *Region) Extend(from, to int) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used != from || to > len(r.all) {
		return nil
	}
	if to > r.ready {
		ready := (to + hugePage - 1) / hugePage * hugePage
		if !commit(r.all[r.ready:ready]) {
			return nil
		}
		r.ready = ready
	}
	r.used = to
	return r.all[:to:to]
}

// Truncate shrinks the region. The arguments are the expected current size and the new size. Truncate does
// nothing if the current size is not as expected.
func (r *Region) Truncate(from, to int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used == from {
		r.used = to
	}
}
