// Package event is the ordered log of all changes: segment files on disk, the newest
// events in memory, and cursors that read from any offset.
//
// Only the applying goroutine writes; any number of cursors read. They never wait for
// each other: cursors use an immutable view, which the writer replaces. Offsets start at
// 1 and have no gaps. Events are not synced to disk one by one: after a crash, the replay
// of the replicated log writes the lost ones again.
//
//	log.go, append.go, truncate.go      Log: appending, and truncating to a snapshot
//	active.go, writer.go, compress.go   the open segment file, and its blocks
//	catalog.go, sealer.go               views and retention; sealing in the background
//	cursor.go, signal.go                reading, and waiting for more
//	filter.go, subscription.go          selecting events, and following a selection
//	pacer.go                            when streams may use the CPU
//	dispatcher.go, interests.go         waking only the subscriptions that may select an event
//	previous.go, spill.go               the values that events replaced, for subscriptions that lag
//	ring.go, render.go                  the newest events in memory, and their stream format
//	cache.go                            the decoded blocks that readers of files share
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

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// ErrClosed is returned by cursors of a closed log.
var ErrClosed = errors.New("event: log is closed")

// ErrCorrupt is wrapped by all errors about damaged data on disk or in a snapshot.
var ErrCorrupt = errors.New("event: corrupt")

// Event is a change in the log. It is shared by all cursors, and must not be modified.
type Event struct {
	record.Event

	chain    uint64 // the hash chain after this event; set only for events in the ring
	frame    atomic.Pointer[[]byte]
	deletion atomic.Pointer[Event] // the cached deletion event that Event.unmatched returns
	// newValues and oldValues hold what filters have looked up in the item after and before the event.
	newValues, oldValues filter.Memo
	// undecided is set if this event stands in for an event that the reader might not be allowed to see;
	// see Event.placeholder.
	undecided bool
}

// changeSize is the approximate memory use of one changed SQL row in an event.
const changeSize = 48

// payload returns the approximate size in bytes of the variable-length fields of e.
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
	// Two cursors may render the event concurrently. Their bytes are equal, so only the first copy is kept.
	e.frame.CompareAndSwap(nil, &f)
	return *e.frame.Load()
}

// written returns the new value of the key, or the new metadata of the vector, that e writes. ok is false
// for other types of events.
func (e *Event) written() (json string, ok bool) {
	switch e.Type {
	case record.StateUpdated:
		return asString(e.Value), true
	case record.VectorAdded, record.VectorUpserted, record.VectorUpdated:
		return asString(e.Meta), true
	}
	return "", false
}

// ref returns the document, point or vector collection that e changes. ok is false if e changes something
// else.
func (e *Event) ref() (_ record.Ref, ok bool) {
	if len(e.Key) > 0 {
		return record.RefOfKey(asString(e.Key))
	}
	ref := record.Ref{Model: record.Vectors, Collection: asString(e.Collection), ID: asString(e.ID)}
	return ref, len(e.Collection) > 0
}

// asString returns a string that shares the bytes of an event, which never change.
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// creates reports whether e itself shows that its item did not exist before. If the item had expired, a separate
// event has deleted it.
func (e *Event) creates() bool {
	return e.Type == record.VectorAdded || e.Type == record.StateUpdated && e.Revision == 1
}

// placeholder returns a substitute for e. It is used when the item's previous value is no longer available,
// so that it is unknown whether the reader was allowed to see the item before e. The substitute has the
// event type that the stream would show, but reveals nothing about the item.
func (e *Event) placeholder() *Event {
	shown := e
	if _, written := e.written(); written {
		shown = e.unmatched()
	}
	return &Event{
		Event:     record.Event{Type: shown.Type, Offset: e.Offset, TxFirst: e.TxFirst, TxLast: e.TxLast},
		undecided: true,
	}
}

// unmatched returns the deletion event that a stream shows instead of e when its filter no longer matches
// the item. The result is shared between streams and must not be modified.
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
	Gap *Gap
	// Events may be shared with other readers, and must not be modified.
	Events []*Event
	// Last is the new position of the cursor. The event at this offset may have been filtered out of
	// Events.
	Last uint64
	// Partial is set if Last is inside a transaction. Only a Subscription returns such batches.
	Partial bool

	fromFiles bool
}

// undecided returns the offset of the first event in b for which the filter could not tell whether the
// reader is allowed to see it. If that event is in a transaction, it returns the transaction's first
// offset. A Subscription reports a Gap in place of such events.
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
	From, To uint64
	// Restored is set if a backup was restored after the reader's position. The restore may have undone
	// events.
	Restored bool
	// OtherCluster is set if the reader's position came from an unrelated cluster.
	OtherCluster bool
}

// Dropped returns the number of missing events.
func (g *Gap) Dropped() uint64 { return g.To - g.From + 1 }
