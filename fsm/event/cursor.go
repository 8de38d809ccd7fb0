package event

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	defaultBatch = 512
	batchBytes   = 256 << 10 // approximate size limit of a batch, which may be exceeded to complete a transaction
	// splitBytes is the size from which a batch that is read from a file is allowed to end inside a
	// transaction. Each reader of a file decodes its own copy of the events, so without this limit a large
	// transaction would be held in memory once per reader.
	splitBytes = 2 * batchBytes

	// maxReplays is how many cursors may read files at once. This limits open files,
	// memory and load when many clients reconnect.
	maxReplays = 8
)

// readers holds the state that all cursors and subscriptions of a log share.
type readers struct {
	view       func() *view // returns the newest view
	dir        *directory
	changed    *signal         // wakes cursors
	dispatcher *dispatcher     // wakes the subscriptions that have a filter
	previous   *previousValues // the values that recent events have replaced
	closed     <-chan struct{}
	replays    chan struct{} // a semaphore that admits maxReplays readers of files
	epoch      atomic.Uint64 // the offset at which the log resumed after a backup was restored

	fromRing, fromFiles atomic.Uint64 // the numbers of events delivered from memory and from files
}

func newReaders(current func() *view, dir *directory, previous *previousValues, closed <-chan struct{}) *readers {
	r := &readers{
		view: current, dir: dir, changed: newSignal(), previous: previous, closed: closed,
		replays: make(chan struct{}, maxReplays),
	}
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

// Cursor reads the log forward from its own position. Between calls it holds no queue
// and no open file. It must not be used concurrently.
type Cursor struct {
	shared *readers
	pos    uint64        // the last offset that was delivered or reported as missing
	files  segmentReader // the position of the last read from a segment file
	splits bool          // whether a batch may end inside a transaction
	// urgent is set for the dispatcher's own cursor. That cursor does not wait for one of the maxReplays
	// slots before it reads a file, and its reads are not counted in Stats.
	urgent bool
}

// Cursor returns a cursor that starts at offset after+1. If that offset is beyond Head, the cursor waits
// until the log reaches it.
func (l *Log) Cursor(after uint64) *Cursor { return &Cursor{shared: l.readers, pos: after} }

// TransactionEnd returns the last offset of the transaction that contains the events at both offset and
// offset+1, or 0 if the log has no such transaction. It returns the same errors as Cursor.Next.
func (l *Log) TransactionEnd(ctx context.Context, offset uint64) (uint64, error) {
	if offset == 0 || offset >= l.Head() {
		return 0, nil
	}
	c := Cursor{shared: l.readers, pos: offset, splits: true}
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
	if limit <= 0 {
		limit = defaultBatch
	}
	for {
		v := c.shared.view()
		if v.closed {
			return Batch{}, ErrClosed
		}
		b, err := c.read(ctx, v, limit)
		if err != nil || b.Last != 0 {
			return b, err
		}
		changed := c.shared.changed.wait()
		if c.shared.view() != v {
			continue
		}
		select {
		case <-ctx.Done():
			return Batch{}, ctx.Err()
		case <-changed:
		}
	}
}

// read returns the next batch in v; it is empty if there is none.
func (c *Cursor) read(ctx context.Context, v *view, limit int) (Batch, error) {
	if c.pos >= v.head {
		return Batch{}, nil
	}
	if oldest := v.oldest(); c.pos+1 < oldest {
		gap := &Gap{From: c.pos + 1, To: oldest - 1, Restored: c.pos < c.shared.epoch.Load()}
		c.pos = gap.To
		return Batch{Gap: gap, Last: c.pos}, nil
	}
	if events := readRing(v, c.pos+1, limit); len(events) > 0 {
		return c.deliver(events, &c.shared.fromRing), nil
	}
	if len(v.segs) == 0 {
		// The event is not in the ring, and the log has no files to fall back on. It must have been evicted
		// after v was published, so the next view will report it as a gap.
		return Batch{}, nil
	}
	events, err := c.readFiles(ctx, v, limit)
	if err != nil || len(events) == 0 {
		return Batch{}, err
	}
	return c.deliver(events, &c.shared.fromFiles), nil
}

func (c *Cursor) deliver(events []*Event, count *atomic.Uint64) Batch {
	if !c.urgent {
		count.Add(uint64(len(events)))
	}
	last := events[len(events)-1]
	c.pos = last.Offset
	return Batch{Events: events, Last: c.pos, Partial: !last.atTxBoundary()}
}

// behindRing reports whether the cursor's next event was published but is no longer in the in-memory ring.
func (c *Cursor) behindRing() bool {
	v := c.shared.view()
	return c.pos < v.head && v.ring.get(c.pos+1) == nil
}

// readRing returns events from the in-memory ring, starting at the given offset. It returns at most limit
// events, unless more are needed to complete a transaction. It returns nil if the first event is not in the
// ring.
func readRing(v *view, from uint64, limit int) []*Event {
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
		if offset > v.head || (len(events) >= limit || bytes >= batchBytes) && e.atTxBoundary() {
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
	if !c.urgent {
		select {
		case c.shared.replays <- struct{}{}:
			defer func() { <-c.shared.replays }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	from := c.pos + 1
	seg, last := v.find(from)
	if last < from {
		// The event has been evicted from the in-memory ring, but v was published before the event reached
		// the file. The caller must retry with a newer view.
		return nil, nil
	}
	if !seg.extends(c.files.seg) || c.files.next != from {
		c.files.seek(seg, from)
	}
	c.files.seg = seg
	events, err := c.readSegment(seg, from, last, limit)
	if err == nil && c.splits {
		return events, nil
	}
	if err == nil {
		// The end of the last transaction may not have been written to the file yet.
		return wholeTransactions(events), nil
	}
	c.files = segmentReader{}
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

func (c *Cursor) readSegment(seg *segment, from, last uint64, limit int) ([]*Event, error) {
	f, err := durable.Open(seg.path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return c.files.events(f, c.shared.dir.dec, from, last, limit, c.splits)
}
