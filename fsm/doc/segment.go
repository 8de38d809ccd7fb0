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
	// The dead rows of a segment may take as much memory as the live ones, or else minDeadBytes and
	// deadBytesPerRow for each of those. A row takes rowOverhead beside its key and value.
	minDeadBytes    = 4096
	deadBytesPerRow = 256
	rowOverhead     = 64
)

// row is a version of a document.
type row struct {
	item      *state.Item
	deletedAt uint64 // atomic: the offset of its deletion; 0 = it is live
}

// alive reports whether a document exists at an offset and time of the store.
func (r *row) alive(offset uint64, now int64) bool {
	deletedAt := atomic.LoadUint64(&r.deletedAt)
	return (deletedAt == 0 || deletedAt > offset) && !r.item.Expired(now)
}

// segment is a block of rows of a collection. Rows are only appended, and never change
// except for deletedAt.
type segment struct {
	slot uint32 // its index in collection.slots
	rows []row  // readers keep a slice of it
	// mortal has a bit for each row that is dead or has an expiry. The others are alive for all
	// readers that see them.
	mortal [segmentRows / 64]atomic.Uint64

	// Used by the writer only.
	dead      int
	bytes     int // of all rows
	deadBytes int

	index filter.Index // built by readers
}

func (s *segment) setMortal(item *state.Item) {
	i := item.Row % segmentRows
	s.mortal[i/64].Or(1 << (i % 64))
}

// collection is the rows of a collection.
type collection struct {
	// segments is in the order of the rows. All but the last are full. Readers keep the
	// slice, whose elements never change.
	segments []*segment
	// slots has the segments by the Row of their items, divided by segmentRows; nil = free.
	slots      []*segment
	live       int
	expiring   int // live documents with an expiry
	cache      *cache.Cache
	vocabulary search.Vocabulary
}

// count adds by to the counters that include item.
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
		if last >= 0 { // a large collection will probably fill it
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
	// Readers of the rows before they were moved see an offset at which this one is
	// alive, so they need not be updated.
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

// rebuildSegment removes a segment and appends its live rows again. Readers that have
// the segment do not see the copies, and others no longer see the segment.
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

// idOf returns the id of a document. The name of its collection has no colon.
func idOf(item *state.Item) string {
	_, id, _ := strings.Cut(item.Key()[len(record.DocumentPrefix):], ":")
	return id
}
