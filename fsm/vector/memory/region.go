package memory

import (
	"runtime"
	"sync"
)

// Region is memory that grows in place, so that its content is never copied. It takes
// only the memory that was used, which is outside of Go's heap, and is freed when the
// garbage collector finds that the Region is not in use. Slices of it do not count.
type Region struct {
	all []byte // reserved addresses

	mu    sync.Mutex
	ready int // bytes that may be accessed
	used  int
}

// Reserve returns an empty region with space for size bytes. It returns nil if the
// system does not offer that.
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

// Extend extends the content from one size to another, and returns all of it. It returns
// nil if there is no space, or if the content has another size: somebody else has
// extended it.
func (r *Region) Extend(from, to int) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used != from || to > len(r.all) {
		return nil
	}
	if to > r.ready {
		ready := (to + hugePage - 1) / hugePage * hugePage
		if !unlock(r.all[r.ready:ready]) {
			return nil
		}
		r.ready = ready
	}
	r.used = to
	return r.all[:to:to]
}

// Cut undoes an Extend to a size, or a part of it.
func (r *Region) Cut(from, to int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used == from {
		r.used = to
	}
}
