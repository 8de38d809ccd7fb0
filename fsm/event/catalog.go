package event

import (
	"log/slog"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

// view is an immutable description of the log, from which cursors read. When the log changes, the catalog
// publishes a new view.
type view struct {
	head   uint64 // the newest visible offset
	chain  uint64 // the hash chain after the event at head
	low    uint64 // the oldest offset in the ring, used in memory mode
	segs   []*segment
	ring   *ring
	closed bool
}

// oldest returns the oldest retained offset, or head+1 if the log is empty.
func (v *view) oldest() uint64 {
	if len(v.segs) == 0 {
		return v.low
	}
	return v.segs[0].first
}

// find returns the segment that holds the event at offset. The log must still retain that event. The second
// result, limit, is the last visible offset in the segment's file. If the event has not been written to the
// file yet, limit is less than offset.
func (v *view) find(offset uint64) (seg *segment, limit uint64) {
	seg = v.segs[segmentOf(v.segs, offset)]
	return seg, min(v.head, seg.last)
}

// segmentOf returns the index of the segment that contains offset, or -1 if all segments start after
// offset.
func segmentOf(segs []*segment, offset uint64) int {
	return sort.Search(len(segs), func(i int) bool { return segs[i].first > offset }) - 1
}

// catalog tracks which segments belong to the log, publishes views, and deletes a file once
// neither the view nor a snapshot needs it. It is safe for concurrent use.
type catalog struct {
	log  *slog.Logger
	view atomic.Pointer[view]

	mu      sync.Mutex     // guards the following fields, and serializes updates of view
	segs    []*segment     // a copy-on-write list that ends with the active segment
	expired []string       // files that exceed the retention limit, but may still be part of the current view
	trash   []string       // files to delete once they are unpinned
	pins    map[string]int // the number of snapshots that need each file, keyed by path
}

func newCatalog(log *slog.Logger) *catalog { return &catalog{log: log, pins: map[string]int{}} }

// current returns the newest view.
func (c *catalog) current() *view { return c.view.Load() }

// publish makes the events up to head visible, along with all pending changes to the list of segments.
func (c *catalog) publish(head, chain uint64, r *ring) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.view.Store(&view{head: head, chain: chain, low: r.low, segs: c.segs, ring: r})
	c.trash = append(c.trash, c.expired...)
	c.expired = nil
}

// publishSegments publishes a view with the current list of segments, without advancing the head.
func (c *catalog) publishSegments() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.publishSegmentsLocked()
}

func (c *catalog) publishSegmentsLocked() {
	v := *c.current()
	v.segs = c.segs
	c.view.Store(&v)
}

// replace publishes a view in which segs and r replace the whole history. The caller disposes of the old
// files.
func (c *catalog) replace(segs []*segment, head, chain uint64, r *ring) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.segs = segs
	c.view.Store(&view{head: head, chain: chain, low: r.low, segs: segs, ring: r})
}

// close publishes a view that ends all cursors.
func (c *catalog) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := *c.current()
	v.closed = true
	c.view.Store(&v)
}

// addActive appends a new active segment, and expires the oldest segments so that at most retention remain.
func (c *catalog) addActive(seg segment, retention int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	segs := append(slices.Clip(c.segs), &seg)
	for ; len(segs) > retention; segs = segs[1:] {
		c.expired = append(c.expired, segs[0].path)
	}
	c.segs = segs
}

// updateActive records that the file of the active segment has grown.
func (c *catalog) updateActive(seg segment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.segs) - 1; c.segs[n].last != seg.last {
		c.segs = append(c.segs[:n:n], new(seg))
	}
}

// oldestUnsealed returns the oldest full segment that is neither sealed nor in skip, or nil.
func (c *catalog) oldestUnsealed(skip map[*segment]bool) *segment {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, seg := range c.segs[:len(c.segs)-1] {
		if !seg.sealed && !skip[seg] {
			return seg
		}
	}
	return nil
}

// setSealed replaces seg with sealed and publishes the change. It does nothing if seg was removed in the
// meantime.
func (c *catalog) setSealed(seg, sealed *segment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.segs, seg); i >= 0 {
		c.segs = slices.Clone(c.segs)
		c.segs[i] = sealed
		c.publishSegmentsLocked()
	}
}

// dropOldest moves full segments that end before offset to the trash, oldest first, until their total size
// reaches the given number of bytes. It returns the number of segments dropped.
func (c *catalog) dropOldest(bytes int64, offset uint64) (dropped int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, seg := range c.segs[:len(c.segs)-1] {
		if bytes <= 0 || seg.last >= offset {
			break
		}
		bytes -= seg.size
		c.trash = append(c.trash, seg.path)
		dropped++
	}
	if dropped > 0 {
		c.segs = slices.Clone(c.segs[dropped:])
		c.publishSegmentsLocked()
	}
	return dropped
}

// discard schedules the files of segs for deletion by emptyTrash. The segments must no longer be in the
// current view.
func (c *catalog) discard(segs []*segment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, seg := range segs {
		c.trash = append(c.trash, seg.path)
	}
}

// pin returns all segments, and protects their files from deletion until unpin is called.
func (c *catalog) pin() []*segment {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, seg := range c.segs {
		c.pins[seg.path]++
	}
	return c.segs
}

func (c *catalog) unpin(segs []*segment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, seg := range segs {
		c.pins[seg.path]--
		if c.pins[seg.path] == 0 {
			delete(c.pins, seg.path)
		}
	}
}

// emptyTrash deletes the files that are scheduled for deletion, except files that a snapshot still needs.
// Files that are left behind by an error or a crash are deleted by the next Open.
func (c *catalog) emptyTrash() {
	var unpinned []string
	c.mu.Lock()
	c.trash = slices.DeleteFunc(c.trash, func(path string) bool {
		if c.pins[path] > 0 {
			return false
		}
		unpinned = append(unpinned, path)
		return true
	})
	c.mu.Unlock()
	for _, path := range unpinned {
		if err := removeFile(path); err != nil {
			c.log.Warn("cannot remove an event segment", "error", err)
		}
	}
}
