package event

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync/atomic"
)

const (
	defaultBatch = 512
	batchBytes   = 256 << 10 // approximate size limit of a batch, which may be exceeded to complete a transaction
)

// readers holds the state that all cursors and subscriptions of a log share.
type readers struct {
	view       func() *view // returns the newest view
	dir        *directory
	changed    *signal         // wakes cursors
	dispatcher *dispatcher     // wakes the subscriptions that have a filter
	previous   *previousValues // the values that recent events have replaced
	closed     <-chan struct{}
	ended      context.Context // a context that has ended, for calls that must not wait
	blocks     *blockCache
	epoch      atomic.Uint64 // the offset at which the log resumed after a backup was restored

	fromRing, fromFiles atomic.Uint64 // the numbers of events delivered from memory and from files
}

func newReaders(
	current func() *view, dir *directory, blocks *blockCache, previous *previousValues, closed <-chan struct{},
) *readers {
	r := &readers{view: current, dir: dir, blocks: blocks, changed: newSignal(), previous: previous, closed: closed}
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	r.ended = ended
	r.dispatcher = newDispatcher(r)
	previous.horizon = func() uint64 {
		// Read the head before calling dispatcher.horizon, which can miss a subscription that joins
		// concurrently. Such a subscription needs previous values only for events after this head. The result
		// is never higher than this head, so these values are kept.
		head := current().head
		return r.dispatcher.horizon(head, func(in *inbox) bool { return in.needsPrevious })
	}
	return r
}

// notify wakes the readers after a new view was published. It never blocks.
func (r *readers) notify() {
	r.changed.raise()
	r.dispatcher.raise()
	r.previous.published()
}

// Cursor reads the log forward from its own position. Between calls it holds no events
// and no open file. It must not be used concurrently.
type Cursor struct {
	shared *readers
	pos    uint64 // the last offset that was delivered or reported as missing
	splits bool   // whether a batch may end inside a transaction
}

// Cursor returns a cursor that starts at offset after+1. If that offset is beyond Head, the cursor waits
// until the log reaches it.
func (l *Log) Cursor(after uint64) *Cursor { return &Cursor{shared: l.readers, pos: after} }

// TransactionEnd returns the last offset of the transaction that contains the events at both offset and
// offset+1, or 0 if the log has no such transaction. It waits for pacer before it reads a file, and returns the
// same errors as Cursor.Next.
func (l *Log) TransactionEnd(ctx context.Context, offset uint64, pacer Pacer) (uint64, error) {
	if offset == 0 || offset >= l.Head() {
		return 0, nil
	}
	c := Cursor{shared: l.readers, pos: offset, splits: true}
	if c.behindRing(l.catalog.current()) {
		if err := pacer.CatchUp(ctx); err != nil {
			return 0, err
		}
		defer pacer.Rest()
		if offset >= l.Head() {
			return 0, nil // The log was truncated during the wait. Do not keep the turn until it grows again.
		}
	}
	b, err := c.Next(ctx, 1)
	if err != nil || b.Gap != nil || spanOf(b.Events[0]).first > offset {
		return 0, err
	}
	return b.Events[0].TxLast, nil
}

// Position returns the offset after which Next continues.
func (c *Cursor) Position() uint64 { return c.pos }

// Next returns the events after the position: up to limit (512 if limit is not
// positive), or more to complete a transaction. It waits if there are none. It fails
// with the error of ctx, ErrClosed, or an error that wraps ErrCorrupt if the next event
// is damaged on disk; then the position does not change.
func (c *Cursor) Next(ctx context.Context, limit int) (Batch, error) {
	b, err := c.next(ctx, limit)
	c.shared.count(b, len(b.Events))
	return b, err
}

// next is like Next, but the events do not count in Stats.
func (c *Cursor) next(ctx context.Context, limit int) (Batch, error) {
	for {
		v := c.shared.view()
		b, err := c.read(ctx, v, limit)
		if err != nil || b.Last != 0 {
			return b, err
		}
		if err := c.shared.awaitChange(ctx, v); err != nil {
			return Batch{}, err
		}
	}
}

// awaitChange waits until v may no longer be the newest view.
func (r *readers) awaitChange(ctx context.Context, v *view) error {
	changed := r.changed.wait()
	if r.view() != v {
		return nil
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-changed:
		return nil
	}
}

// count records in Stats that n events of b have been read.
func (r *readers) count(b Batch, n int) {
	if b.fromFiles {
		r.fromFiles.Add(uint64(n))
	} else {
		r.fromRing.Add(uint64(n))
	}
}

// read returns the next batch in v; it is empty if there is none.
func (c *Cursor) read(ctx context.Context, v *view, limit int) (Batch, error) {
	if v.closed {
		return Batch{}, ErrClosed
	}
	if c.pos >= v.head {
		return Batch{}, nil
	}
	if oldest := v.oldest(); c.pos+1 < oldest {
		gap := &Gap{From: c.pos + 1, To: oldest - 1, Restored: c.pos < c.shared.epoch.Load()}
		c.pos = gap.To
		return Batch{Gap: gap, Last: c.pos}, nil
	}
	if limit <= 0 {
		limit = defaultBatch
	}
	b := Batch{Events: c.readRing(v, limit)}
	var err error
	// If the event is not in the ring and the log has no files, it must have been evicted after v was published,
	// so the next view will report it as a gap.
	if len(b.Events) == 0 && len(v.segs) > 0 {
		b.fromFiles = true
		b.Events, err = c.readFiles(ctx, v, limit)
	}
	if len(b.Events) == 0 {
		return Batch{}, err
	}
	last := b.Events[len(b.Events)-1]
	c.pos = last.Offset
	b.Last, b.Partial = last.Offset, !last.atTxBoundary()
	return b, nil
}

// behindRing reports whether the cursor's next event was published but is no longer in the in-memory ring.
func (c *Cursor) behindRing(v *view) bool { return c.pos < v.head && v.ring.get(c.pos+1) == nil }

// mayEndAt reports whether a batch of the cursor may end with e.
func (c *Cursor) mayEndAt(e *Event) bool { return c.splits || e.atTxBoundary() }

// readRing returns the events after the position from the in-memory ring. It returns at most limit events,
// unless more are needed to complete a transaction. It returns nil if the first event is not in the ring.
func (c *Cursor) readRing(v *view, limit int) []*Event {
	from := c.pos + 1
	e := v.ring.get(from)
	if e == nil {
		return nil
	}
	events := make([]*Event, 0, min(uint64(limit), v.head-from+1))
	bytes := 0
	for offset := from; e != nil; e = v.ring.get(offset) {
		events = append(events, e)
		bytes += payload(&e.Event)
		offset++
		if offset > v.head || (len(events) >= limit || bytes >= batchBytes) && c.mayEndAt(e) {
			return events
		}
	}
	return wholeTransactions(events) // The writer has evicted the remaining events during the loop.
}

// wholeTransactions removes an incomplete transaction from the end of events.
func wholeTransactions(events []*Event) []*Event {
	for len(events) > 0 && !events[len(events)-1].atTxBoundary() {
		events = events[:len(events)-1]
	}
	return events
}

// readFiles reads the events after the position from the segment that contains them. If
// it returns no events and no error, the files have changed, and the caller must try
// again.
func (c *Cursor) readFiles(ctx context.Context, v *view, limit int) ([]*Event, error) {
	from := c.pos + 1
	seg, last := v.find(from)
	if last < from {
		// The event has been evicted from the in-memory ring, but v was published before the event reached
		// the file. The caller must retry with a newer view.
		return nil, nil
	}
	events, err := c.readSegment(ctx, seg, last, limit)
	if err == nil {
		return events, nil
	}
	now := c.shared.view()
	if now.closed {
		return nil, ErrClosed
	}
	if now.oldest() > from {
		return nil, nil
	}
	// The read may have failed because the file was truncated concurrently. The writer replaces the segment
	// in the view before it truncates the file. If the segment has been replaced, the error therefore does
	// not indicate damage, and the caller retries.
	if other, _ := now.find(from); !other.extends(seg) {
		return nil, nil
	}
	if errors.Is(err, ErrCorrupt) || errors.Is(err, fs.ErrNotExist) {
		c.shared.dir.reportDamage(seg.path, err)
	}
	return nil, err
}

// readSegment returns up to limit events of one block of seg, from the position up to at most the offset last. It
// returns more only to complete a transaction.
func (c *Cursor) readSegment(ctx context.Context, seg *segment, last uint64, limit int) ([]*Event, error) {
	var events []*Event
	for from, until := c.pos+1, min(c.pos+uint64(limit), last); ; {
		index := seg.blockOf(from)
		block, err := c.shared.blocks.get(ctx, seg, index)
		if err != nil {
			return nil, err
		}
		first := seg.blocks[index].first
		// The part has no spare capacity, so that appending to it cannot change the shared block.
		part := slices.Clip(block[from-first : min(until, seg.blockEnd(index))-first+1])
		if events == nil {
			events = part
		} else {
			events = append(events, part...)
		}
		e := events[len(events)-1]
		if c.mayEndAt(e) {
			return events, nil
		}
		if e.TxLast > last {
			return wholeTransactions(events), nil // The end of the transaction is not in the file yet.
		}
		from, until = e.Offset+1, e.TxLast
	}
}
