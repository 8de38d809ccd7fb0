// Package event is the ordered log of all changes: segment files on disk, the newest
// events in memory, and cursors that read from any offset.
//
// Only the applying goroutine writes; any number of cursors read. They never wait for
// each other: cursors use an immutable view, which the writer replaces. Offsets start at
// 1 and have no gaps. Events are not synced to disk one by one: after a crash, the replay
// of the replicated log writes the lost ones again.
//
//	log.go, append.go, truncate.go      Log: appending, and truncating to a snapshot
//	active.go, writer.go                the open segment file, and its blocks
//	catalog.go, sealer.go               views and retention; sealing in the background
//	cursor.go, signal.go                reading, and waiting for more
//	filter.go, subscription.go          selecting events, and following a selection
//	pacer.go                            when filters may run
//	dispatcher.go, interests.go         waking only the subscriptions that may select an event
//	olds.go, spill.go                   the values that events replaced, for subscriptions that lag
//	ring.go, render.go                  the newest events in memory, and their stream format
//	buffer.go                           the history in memory mode
//	segment.go, sealed.go, reader.go    the file format, and reading it
//	directory.go, recover.go, raw.go    segment files: creation, recovery, the old format
//	check.go                            verifying files
//	freeze.go, snapshot.go, restore.go  the history in snapshots
package event

import (
	"cmp"
	"errors"
	"sync/atomic"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// ErrClosed is returned by cursors of a closed log.
var ErrClosed = errors.New("event: log is closed")

// ErrCorrupt is wrapped by all errors about damaged data on disk or in a snapshot.
var ErrCorrupt = errors.New("event: corrupt")

// Event is a change in the log. It is shared by all cursors that read it from memory,
// and must not be modified.
type Event struct {
	record.Event

	chain     uint64 // hash chain up to and with this event; only of events in the ring
	frame     atomic.Pointer[[]byte]
	deletion  atomic.Pointer[Event] // see unmatched
	undecided bool                  // see placeholder
}

// changeSize is the approximate memory use of a change of a row.
const changeSize = 48

// payload returns the approximate size of what an event refers to.
func payload(e *record.Event) int {
	n := len(e.Key) + len(e.Value) + len(e.Collection) + len(e.ID) + len(e.Meta) + len(e.Vector)
	if e.Changes != nil {
		n += changeSize * (len(e.Changes.Rows) + len(e.Changes.Tables))
	}
	return n
}

// SSE returns the event in the stream format, with the final blank line. The bytes are
// rendered once and shared, and must not be modified.
func (e *Event) SSE() []byte {
	if f := e.frame.Load(); f != nil {
		return *f
	}
	f := e.appendSSE(nil)
	// Two cursors may render at once; the bytes are equal, one copy is kept.
	e.frame.CompareAndSwap(nil, &f)
	return *e.frame.Load()
}

// written returns the JSON that filters match if e writes a key or a vector.
func (e *Event) written() (json string, ok bool) {
	switch e.Type {
	case record.StateUpdated:
		return asString(e.Value), true
	case record.VectorAdded, record.VectorUpserted, record.VectorUpdated:
		return asString(e.Meta), true
	}
	return "", false
}

// ref returns the document, the point or the vector collection that e is about, if it is one.
func (e *Event) ref() (_ record.Ref, ok bool) {
	if len(e.Key) > 0 {
		return record.RefOfKey(asString(e.Key))
	}
	ref := record.Ref{Model: record.Vectors, Collection: asString(e.Collection), ID: asString(e.ID)}
	return ref, len(e.Collection) > 0
}

// asString returns a string that shares the bytes of an event, which never change.
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// placeholder returns what stands for e if it is unknown whether a reader could see the item
// before. It has the type of what would be shown, and nothing of the item. It is nil if e has
// certainly created the item.
func (e *Event) placeholder() *Event {
	if e.Type == record.VectorAdded || e.Type == record.StateUpdated && e.Revision == 1 {
		return nil
	}
	shown := e
	if _, written := e.written(); written {
		shown = e.unmatched()
	}
	return &Event{
		Event:     record.Event{Type: shown.Type, Offset: e.Offset, TxFirst: e.TxFirst, TxLast: e.TxLast},
		undecided: true,
	}
}

// unmatched returns the deletion that a stream shows instead of e when its filter no
// longer matches the item. It is shared like e.
func (e *Event) unmatched() *Event {
	if deletion := e.deletion.Load(); deletion != nil {
		return deletion
	}
	deletion := &Event{Event: record.Event{
		Type: record.StateDeleted, Offset: e.Offset, Time: e.Time, TxFirst: e.TxFirst, TxLast: e.TxLast,
		Key: e.Key, Collection: e.Collection, ID: e.ID, Reason: record.Unmatched,
	}}
	if e.Type != record.StateUpdated {
		deletion.Type = record.VectorDeleted
	}
	e.deletion.CompareAndSwap(nil, deletion)
	return e.deletion.Load()
}

// atTxBoundary reports whether a batch may end after e, which means that e is not inside a
// transaction.
func (e *Event) atTxBoundary() bool { return e.Offset >= e.TxLast }

// Batch is the result of Cursor.Next: either a gap, or consecutive events.
type Batch struct {
	Gap    *Gap
	Events []*Event
	// Last is the new position of the cursor, even if a filter removes its event.
	Last uint64
	// Partial is set if Last is inside a transaction. Only a Subscription returns such batches.
	Partial bool
}

// undecided returns the offset of the first event that a Filter could not decide, or of the start
// of its transaction. A Subscription replaces such events by a gap.
func (b *Batch) undecided() (offset uint64, ok bool) {
	for _, e := range b.Events {
		if e.undecided {
			return cmp.Or(e.TxFirst, e.Offset), true
		}
	}
	return 0, false
}

// Gap reports that this node cannot provide the events from From to To.
type Gap struct {
	From, To     uint64
	Restored     bool // From precedes the restore of a backup, which may have undone later events
	OtherCluster bool // the reader's position came from an unrelated cluster
}

// Dropped returns the number of missing events.
func (g *Gap) Dropped() uint64 { return g.To - g.From + 1 }
