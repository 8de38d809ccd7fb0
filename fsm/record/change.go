package record

import (
	"slices"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Change collects the events of an entry while its records are applied, and assigns
// their offsets. Only the applying goroutine uses it.
type Change struct {
	Time   int64  // the store's time at this entry, in Unix ms
	Lag    int64  // see Entry.Lag
	Offset uint64 // the offset of the newest event, which may belong to an earlier entry
	// Epoch is the offset at which the store resumed after the latest restore of a backup. It is zero if no
	// backup was ever restored.
	Epoch uint64
	// Format is the record format by whose rules the current record is applied; see Versioned.
	Format uint64
	// Guard checks the access rules of the current record. It is nil if the record is unrestricted.
	Guard  Guard
	Events []Event

	SQLLimits SQLLimits // the limits of the current request
	Secret    Secret    // see Entry.Secret

	Examined uint64 // how many items the records have compared with a filter

	// entryPatched and recordPatched count the bytes that patches have written in the whole entry and in
	// the current record.
	entryPatched, recordPatched int

	outcomes []byte // the encoded results of the entry, which Digest hashes
}

// maxEventsKept is the largest capacity at which the slice Change.Events is reused for the next entry. It
// fits the events of the largest delete by filter, so that a series of such deletes does not allocate a new
// slice each time.
const maxEventsKept = MaxDocDelete * 5 / 4

// maxOutcomesKept is the largest capacity, in bytes, at which Change.outcomes is reused for the next entry.
const maxOutcomesKept = 1 << 20

// Reset prepares c for the next entry, which has the time timeMS. The entry's first event will follow
// offset.
func (c *Change) Reset(timeMS int64, offset uint64) {
	if cap(c.Events) > maxEventsKept {
		c.Events = nil
	}
	clear(c.Events) // The old events would keep the memory of the previous entry alive.
	if cap(c.outcomes) > maxOutcomesKept {
		c.outcomes = nil
	}
	*c = Change{Time: timeMS, Offset: offset, Epoch: c.Epoch, Events: c.Events[:0], outcomes: c.outcomes[:0]}
}

// AddResult includes a result in the Digest of the entry.
func (c *Change) AddResult(res *Result) { c.outcomes = res.AppendOutcome(c.outcomes) }

// Digest returns a hash of the entry's results and of the values of the SQL rows that the entry has
// written. Neither is part of the encoded events.
func (c *Change) Digest() uint64 {
	var rows uint64
	for i := range c.Events {
		if changes := c.Events[i].Changes; changes != nil {
			rows += changes.Digest
		}
	}
	return Chain(rows, c.outcomes)
}

// BeginRecord sets the format of the next record and resets the record's count of patched bytes. It is
// called before each record of an entry, but not between the operations of a transaction.
func (c *Change) BeginRecord(format uint64) { c.Format, c.recordPatched = format, 0 }

// maxPatched limits the bytes that the patches of an entry write, because a small patch can
// write a large item. It must be the same on every node.
const maxPatched = 64 << 20

// ChargePatch accounts for a patch that writes n bytes. It returns an error if the record or the entry
// would then exceed maxPatched. items is a plural noun for the error message, such as "documents".
func (c *Change) ChargePatch(n int, items string) *fault.Error {
	switch {
	case c.recordPatched+n > maxPatched:
		return fault.New(fault.PayloadTooLarge, "the patches of a request would write more than %d MiB of %s",
			maxPatched>>20, items)
	case c.entryPatched+n > maxPatched:
		return fault.New(fault.Overloaded, "other patches write too many large %s at the moment", items)
	}
	c.entryPatched += n
	c.recordPatched += n
	return nil
}

// Deadline returns the expiry time, in Unix ms, of an item that the entry writes with the given ttl, or 0
// if ttl is not set. An expiry time is at most MaxTime, and at least 1 because 0 means that the item never
// expires.
func (c *Change) Deadline(ttl Optional) uint64 {
	if !ttl.Set {
		return 0
	}
	at := uint64(max(c.Time+c.Lag, 1))
	return min(at+min(ttl.Value, MaxTime), MaxTime)
}

// Emit adds an event with the next offset. The caller sets its fields. The pointer is
// valid until the next Emit.
func (c *Change) Emit(t EventType) *Event {
	c.Offset++
	c.Events = append(c.Events, Event{Type: t, Offset: c.Offset, Time: c.Time})
	return &c.Events[len(c.Events)-1]
}

// Grow makes room for n more events.
func (c *Change) Grow(n int) { c.Events = slices.Grow(c.Events, n) }

// Undo removes all events after the first n.
func (c *Change) Undo(n int) {
	c.Offset -= uint64(len(c.Events) - n)
	clear(c.Events[n:])
	c.Events = c.Events[:n]
}

// Join marks all events after the first n as one transaction.
func (c *Change) Join(n int) {
	for i := n; i < len(c.Events); i++ {
		c.Events[i].TxFirst, c.Events[i].TxLast = c.Events[n].Offset, c.Offset
	}
}
