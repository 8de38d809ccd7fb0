package record

import (
	"slices"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Change collects the events of an entry while its records are applied, and assigns
// their offsets. Only the applying goroutine uses it.
type Change struct {
	Time   int64  // the store's time at this entry, Unix ms
	Lag    int64  // see Entry.Lag
	Offset uint64 // of the newest event, including earlier entries
	Epoch  uint64 // the offset that the newest restored backup began with; 0 = none
	Format uint64 // whose rules apply to the current record; see Versioned
	Guard  Guard  // of the current record; nil = it is not restricted
	Events []Event

	SQLLimits SQLLimits // the limits of the current request

	Examined uint64 // how many items the records have compared with a filter

	// Bytes that patches have written in the entry, and in its current record.
	entryPatched, recordPatched int

	outcomes []byte // the input of Digest
}

// maxEventsKept limits the memory that is kept for the events of the next entry. It suffices
// for a delete by filter, of which a large collection takes many.
const maxEventsKept = MaxDocDelete * 5 / 4

// maxOutcomesKept limits the bytes that are kept for the results of the next entry.
const maxOutcomesKept = 1 << 20

// Reset starts the next entry after the event with this offset.
func (c *Change) Reset(timeMS int64, offset uint64) {
	if cap(c.Events) > maxEventsKept {
		c.Events = nil
	}
	clear(c.Events) // they refer to the memory of the last entry
	if cap(c.outcomes) > maxOutcomesKept {
		c.outcomes = nil
	}
	*c = Change{Time: timeMS, Offset: offset, Epoch: c.Epoch, Events: c.Events[:0], outcomes: c.outcomes[:0]}
}

// AddResult includes a result in the Digest of the entry.
func (c *Change) AddResult(res *Result) { c.outcomes = res.AppendOutcome(c.outcomes) }

// Digest returns a hash of what the encoded events of the entry do not show: its results, and the values of the
// SQL rows that it has written.
func (c *Change) Digest() uint64 {
	var rows uint64
	for i := range c.Events {
		if changes := c.Events[i].Changes; changes != nil {
			rows += changes.Digest
		}
	}
	return Chain(rows, c.outcomes)
}

// BeginRecord is called before each record of an entry, but not within a transaction.
func (c *Change) BeginRecord(format uint64) { c.Format, c.recordPatched = format, 0 }

// maxPatched limits the bytes that the patches of an entry write, because a small patch can
// write a large item. It must be the same on every node.
const maxPatched = 64 << 20

// ChargePatch accounts for a patch that writes n bytes, or returns an error if they exceed a
// limit. items names what it changes, in the plural.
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

// Deadline returns the expiry of an item that the entry writes, or 0 if ttl is not set. It is at
// least 1, so that a ttl of 0 at time 0 does not mean never, and at most MaxTime.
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
