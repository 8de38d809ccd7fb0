package watch

import (
	"slices"
	"sync"

	"github.com/RoaringBitmap/roaring/v2"
)

// historyPages is the number of written pages that a history remembers. They take 1 MiB, which is enough for tens of
// thousands of small commits, or for a single commit of 1 GiB.
const historyPages = 1 << 18

// Version is a position in the sequence of all pages that commits have written. Every change increases it.
type Version uint64

// A history has the end of the sequence of written pages. It is safe for concurrent use.
type history struct {
	mu sync.Mutex
	// pages begins at the version start. Its elements are never modified, so they can be read without the lock.
	pages []uint32
	start Version
}

// changes describes the commits in a range of versions.
type changes struct {
	pages []uint32 // may contain duplicates
	// unknown is true if any page may have been written.
	unknown bool
	until   Version
}

// affects reports whether any of the given pages may have been written.
func (c changes) affects(pages *roaring.Bitmap) bool {
	return c.unknown || slices.ContainsFunc(c.pages, pages.Contains)
}

func (h *history) version() Version {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.end()
}

func (h *history) end() Version { return h.start + Version(len(h.pages)) }

// add appends the pages of a commit, and forgets the oldest pages beyond historyPages.
func (h *history) add(pages *roaring.Bitmap) {
	if pages.GetCardinality() >= historyPages {
		h.reset()
		return
	}
	written := pages.ToArray()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pages = append(h.pages, EveryCommit)
	h.pages = append(h.pages, written...)
	excess := max(len(h.pages)-historyPages, 0)
	h.pages, h.start = h.pages[excess:], h.start+Version(excess)
}

// reset begins a version whose differences from all earlier versions are unknown.
func (h *history) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pages, h.start = nil, h.end()+1
}

// since returns the changes after the given version.
func (h *history) since(v Version) changes {
	h.mu.Lock()
	defer h.mu.Unlock()
	if v < h.start {
		return changes{unknown: true, until: h.end()}
	}
	return changes{pages: h.pages[v-h.start:], until: h.end()}
}
