package watch

import (
	"math"
	"slices"
	"sync"

	"github.com/RoaringBitmap/roaring/v2"
)

const (
	// historyLength is the number of pages and keys that a history remembers. They take 2 MiB, which is enough for tens of
	// thousands of small commits.
	historyLength = 1 << 19
	// maxCommitPages is the number of pages, 1 GiB, from which on a commit counts as a change of everything.
	maxCommitPages = 1 << 18
)

// Version is a position in the sequence of the pages and keys of all commits. Every change increases it.
type Version uint64

// A history has the end of the sequence of pages and keys. It does not tell them apart, because mistaking one for the other
// is as rare and as harmless as a collision of keys. It is safe for concurrent use.
type history struct {
	mu sync.Mutex
	// written begins at the version start. Its elements are never modified, so they can be read without the lock.
	written []uint32
	start   Version
	// catalog belongs to the versions from the latest reset on. It is nil until it is used.
	catalog *Catalog
	resetAt Version
}

// changes describes the commits in a range of versions.
type changes struct {
	written []uint32 // the pages and keys, with duplicates
	// set, unless it is nil, has the elements of written.
	set *roaring.Bitmap
	// unknown is true if anything may have been written.
	unknown bool
	until   Version
}

// indexed returns the same changes in a form that is quicker to compare with many watches.
func (c changes) indexed() changes {
	c.set = roaring.BitmapOf(slices.Sorted(slices.Values(c.written))...) // A bitmap is slow to fill in random order.
	return c
}

// hasPage reports whether any of the given pages may have been written.
func (c changes) hasPage(pages *roaring.Bitmap) bool {
	if c.set != nil {
		return c.unknown || c.set.Intersects(pages)
	}
	return c.unknown || slices.ContainsFunc(c.written, pages.Contains)
}

// hasKey reports whether a commit may have any of the given keys, which are in ascending order.
func (c changes) hasKey(keys []Key) bool {
	if c.set != nil {
		return c.unknown || slices.ContainsFunc(keys, func(key Key) bool { return c.set.Contains(uint32(key)) })
	}
	return c.unknown || slices.ContainsFunc(c.written, func(written uint32) bool {
		_, found := slices.BinarySearch(keys, Key(written))
		return found
	})
}

func (h *history) version() Version {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.end()
}

func (h *history) end() Version { return h.start + Version(len(h.written)) }

// add appends the pages and keys of a commit, and forgets the oldest elements beyond historyLength.
func (h *history) add(pages *roaring.Bitmap, keys []Key) {
	if pages.GetCardinality() >= maxCommitPages {
		h.reset()
		return
	}
	numbers := pages.ToArray()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.written = append(h.written, EveryCommit)
	h.written = append(h.written, numbers...)
	for _, key := range keys {
		h.written = append(h.written, uint32(key))
	}
	excess := max(len(h.written)-historyLength, 0)
	h.written, h.start = h.written[excess:], h.start+Version(excess)
}

// reset begins a version whose differences from all earlier versions are unknown.
func (h *history) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.written, h.start = nil, h.end()+1
	h.catalog, h.resetAt = nil, h.start
}

// since returns the changes after the given version.
func (h *history) since(v Version) changes {
	h.mu.Lock()
	defer h.mu.Unlock()
	if v < h.start {
		return changes{unknown: true, until: h.end()}
	}
	return changes{written: h.written[v-h.start:], until: h.end()}
}

// catalogAt implements Journal.Catalog.
func (h *history) catalogAt(v Version) *Catalog {
	h.mu.Lock()
	defer h.mu.Unlock()
	if v < h.resetAt {
		return nil
	}
	if h.catalog == nil {
		h.catalog = new(Catalog)
	}
	return h.catalog
}

// latestCatalog returns the catalog for the current schema.
func (h *history) latestCatalog() *Catalog { return h.catalogAt(math.MaxUint64) }
