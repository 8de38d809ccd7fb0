package doc

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/state"
)

const (
	// segmentRows is the number of rows in a full segment.
	segmentRows = 4096
	// A segment is rebuilt when its dead rows take more memory than its live rows, and also more than
	// minDeadBytes plus deadBytesPerRow for each live row. rowOverhead is the memory use of a row in
	// addition to its key and value.
	minDeadBytes    = 4096
	deadBytesPerRow = 256
	rowOverhead     = 64
)

// row is a version of a document.
type row struct {
	item      *state.Item
	deletedAt uint64 // the offset at which the row was deleted, or zero if it is live; accessed atomically
}

// alive reports whether a document exists at an offset and time of the store.
func (r *row) alive(offset uint64, now int64) bool {
	deletedAt := atomic.LoadUint64(&r.deletedAt)
	return (deletedAt == 0 || deletedAt > offset) && !r.item.Expired(now)
}

// segment is a block of rows of a collection. Rows are only appended, and never change
// except for deletedAt.
type segment struct {
	slot uint32 // the segment's index in collection.slots
	rows []row  // the rows, whose array is shared with readers
	// mortal has a bit set for each row that is dead or has an expiry time. Readers can assume that all
	// other rows are alive.
	mortal [segmentRows / 64]atomic.Uint64

	// The following counters are used only by the writer.
	dead      int
	bytes     int // the total size of all rows, live and dead
	deadBytes int

	index filter.Index // the indexes of fields, which readers build on demand
}

func (s *segment) setMortal(item *state.Item) {
	i := item.Row % segmentRows
	s.mortal[i/64].Or(1 << (i % 64))
}

// collection holds the rows of one document collection.
type collection struct {
	// segments lists the segments, oldest first. All but the last are full. Readers share the slice, so its
	// elements are never modified.
	segments []*segment
	// slots locates the segment of an item, which is slots[item.Row/segmentRows]. A nil slot is free.
	slots      []*segment
	live       int
	expiring   int // the number of live documents that have an expiry time
	cache      *cache.Cache
	vocabulary search.Vocabulary
}

// count updates the counters when item is added (by is 1) or removed (by is -1).
func (c *collection) count(item *state.Item, by int) {
	c.live += by
	if item.ExpiresAt != 0 {
		c.expiring += by
	}
}

// add adds a row for an item.
func (c *collection) add(item *state.Item) {
	last := len(c.segments) - 1
	if last < 0 || len(c.segments[last].rows) == segmentRows {
		s := c.newSegment()
		if last >= 0 { // The collection has already filled a segment, so it will probably fill this segment too.
			s.rows = make([]row, 0, segmentRows)
		}
		c.segments = append(c.segments, s)
		last++
	}
	s := c.segments[last]
	item.Row = s.slot*segmentRows + uint32(len(s.rows))
	s.rows = append(s.rows, row{item: item})
	if item.ExpiresAt != 0 {
		s.setMortal(item)
	}
	s.bytes += size(item)
	c.count(item, 1)
}

// newSegment returns an empty segment in a free slot.
func (c *collection) newSegment() *segment {
	slot := slices.Index(c.slots, nil)
	if slot < 0 {
		slot = len(c.slots)
		c.slots = append(c.slots, nil)
	}
	c.slots[slot] = &segment{slot: uint32(slot), index: filter.Index{Cache: c.cache}}
	return c.slots[slot]
}

// remove marks the row of an item as dead.
func (c *collection) remove(offset uint64, item *state.Item) {
	s := c.slots[item.Row/segmentRows]
	// Existing readers may hold an older copy of this row, made before an append or a rebuild moved it.
	// That copy need not be marked: those readers were created before this deletion, so they must still see
	// the row as alive.
	atomic.StoreUint64(&s.rows[item.Row%segmentRows].deletedAt, offset)
	s.setMortal(item)
	s.dead++
	s.deadBytes += size(item)
	c.count(item, -1)
	allowed := max(s.bytes-s.deadBytes, minDeadBytes+deadBytesPerRow*(len(s.rows)-s.dead))
	if s.dead >= segmentRows/2 || s.deadBytes+rowOverhead*s.dead >= allowed {
		c.rebuildSegment(s)
	}
}

// rebuildSegment removes s and appends its live rows to the collection again. Existing readers keep s and
// do not see the copies; later readers see only the copies.
func (c *collection) rebuildSegment(s *segment) {
	i := slices.Index(c.segments, s)
	c.slots[s.slot] = nil
	c.segments = slices.Concat(c.segments[:i], c.segments[i+1:])
	for j := range s.rows {
		if r := &s.rows[j]; r.deletedAt == 0 {
			c.count(r.item, -1)
			c.add(r.item)
		}
	}
}

// size returns the size of an item.
func size(item *state.Item) int { return len(item.Key()) + len(item.Value()) }

// idOf returns the id in a document's key, "doc:{collection}:{id}". A collection name cannot contain a
// colon, so the id is everything after the second colon.
func idOf(item *state.Item) string {
	_, id, _ := strings.Cut(item.Key()[len(record.DocumentPrefix):], ":")
	return id
}
