package event

import (
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// ring holds the newest events. One goroutine adds events; others read without a lock.
// Each event contains its offset, so a reader notices if a slot was overwritten.
type ring struct {
	slots []atomic.Pointer[Event]

	// The following fields are used only by the writer.
	low   uint64 // the oldest offset in the ring, or high+1 if the ring is empty
	high  uint64 // the newest offset in the ring
	base  uint64 // the hash chain before the event at low
	bytes int64
	limit int64 // the memory limit in bytes; zero means no limit
}

// newRing returns an empty ring whose first event will be at offset+1. size is the maximum number of events,
// limit is the memory limit in bytes, and chain is the hash chain at offset.
func newRing(size int, limit int64, offset, chain uint64) *ring {
	return &ring{
		slots: make([]atomic.Pointer[Event], max(size, 1)), limit: limit,
		low: offset + 1, high: offset, base: chain,
	}
}

// eventOverhead is the approximate memory use of an event without its payload.
const eventOverhead = 288

// cost returns the approximate memory use of an event, including its rendered form.
func (e *Event) cost() int64 {
	return int64(payload(&e.Event) + len(e.Old.JSON) + e.frameSize() + eventOverhead)
}

// add adds e, whose offset must be high+1. Old events are evicted in whole transactions, so the ring never
// starts inside a transaction.
func (r *ring) add(e *Event) {
	for r.low <= r.high && (r.high-r.low+1 >= uint64(len(r.slots)) || r.limit > 0 && r.bytes+e.cost() > r.limit) {
		r.evict()
	}
	r.high = e.Offset
	if e.TxFirst != 0 && e.TxFirst < r.low {
		// The start of the transaction did not fit, so drop the rest, too.
		r.low, r.base = e.Offset+1, e.chain
		return
	}
	r.bytes += e.cost()
	r.slot(e.Offset).Store(e)
}

// overflow returns how many leading elements of events need not be added to the ring, because the later
// elements would evict them at once.
func (r *ring) overflow(events []record.Event) int {
	n := len(events) - len(r.slots)
	if n <= 0 {
		return 0
	}
	last := &events[n-1]
	return min(n+int(max(last.TxLast, last.Offset)-last.Offset), len(events))
}

// skip empties the ring and makes it continue after offset. chain is the hash chain at offset.
func (r *ring) skip(offset, chain uint64) {
	for r.low <= r.high {
		r.evict()
	}
	r.low, r.high, r.base = offset+1, offset, chain
}

// trim evicts the oldest transactions until at most size events are left. It stops early if keep returns
// true for the oldest event.
func (r *ring) trim(size int, keep func(oldest *Event) bool) {
	for r.high+1-r.low > uint64(max(size, 1)) && !keep(r.get(r.low)) {
		r.evict()
	}
}

func (r *ring) evict() {
	for group := true; group && r.low <= r.high; r.low++ {
		e := r.slot(r.low).Swap(nil)
		r.bytes -= e.cost()
		r.base = e.chain
		group = !e.atTxBoundary()
	}
}

// events returns all events in order.
func (r *ring) events() []*Event {
	events := make([]*Event, 0, r.high+1-r.low)
	for offset := r.low; offset <= r.high; offset++ {
		events = append(events, r.slot(offset).Load())
	}
	return events
}

// cut returns a new ring with the events up to offset. Cursors may continue to read r.
func (r *ring) cut(offset, chain uint64) *ring {
	if offset+1 < r.low || offset > r.high {
		return newRing(len(r.slots), r.limit, offset, chain)
	}
	c := newRing(len(r.slots), r.limit, r.low-1, r.base)
	for _, e := range r.events() {
		if e.Offset <= offset {
			c.add(e)
		}
	}
	return c
}

func (r *ring) slot(offset uint64) *atomic.Pointer[Event] {
	return &r.slots[offset%uint64(len(r.slots))]
}

// get returns the event at offset, or nil. It is safe for concurrent use.
func (r *ring) get(offset uint64) *Event {
	if e := r.slot(offset).Load(); e != nil && e.Offset == offset {
		return e
	}
	return nil
}
