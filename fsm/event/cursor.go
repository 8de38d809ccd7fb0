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
	// splitBytes is the size at which a batch from a file may end inside a transaction, because each
	// reader of a file has a copy of its own.
	splitBytes = 2 * batchBytes

	// maxReplays is how many cursors may read files at once. This limits open files,
	// memory and load when many clients reconnect.
	maxReplays = 8
)

// readers is what all cursors and subscriptions of a log share.
type readers struct {
	view       func() *view // returns the newest one
	dir        *directory
	changed    *signal     // wakes cursors
	dispatcher *dispatcher // wakes subscriptions with a filter
	olds       *oldLog
	closed     <-chan struct{}
	replays    chan struct{} // a semaphore of maxReplays
	epoch      atomic.Uint64 // see Log.SetEpoch

	fromRing, fromFiles atomic.Uint64 // numbers of delivered events
}

func newReaders(current func() *view, dir *directory, olds *oldLog, closed <-chan struct{}) *readers {
	r := &readers{
		view: current, dir: dir, changed: newSignal(), olds: olds, closed: closed,
		replays: make(chan struct{}, maxReplays),
	}
	r.dispatcher = newDispatcher(r)
	olds.horizon = func() uint64 {
		head := current().head // first, because a subscription that joins later starts from it
		return r.dispatcher.horizon(head, func(in *inbox) bool { return in.needsOld })
	}
	return r
}

// notify is called after the view was replaced. It never blocks.
func (r *readers) notify() {
	r.changed.raise()
	r.dispatcher.raise()
	r.olds.published()
}

// Cursor reads the log forward from its own position. Between calls it holds no queue
// and no open file. It must not be used concurrently.
type Cursor struct {
	shared *readers
	pos    uint64        // the last offset that was delivered or skipped by a gap
	files  segmentReader // where files were last read
	splits bool          // its batches may be Partial
	urgent bool          // it is the dispatcher's: it waits for no other reader, and is not counted
}

// Cursor returns a cursor whose first event is the one after offset after. If after is
// above Head, the cursor waits until the log has passed it.
func (l *Log) Cursor(after uint64) *Cursor { return &Cursor{shared: l.readers, pos: after} }

// TransactionEnd returns the last offset of the transaction that has both the event at offset and the
// next one; 0 = the log has none. Its errors are those of Cursor.Next.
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
		// Memory mode: the event was overwritten after v was created. The next view
		// will show that.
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

// behindRing reports whether the next event exists and has left the ring.
func (c *Cursor) behindRing() bool {
	v := c.shared.view()
	return c.pos < v.head && v.ring.get(c.pos+1) == nil
}

// readRing returns events from the ring, starting at from: up to limit, or more to
// complete a transaction. It returns nil if the ring does not contain from.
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
	return wholeTransactions(events) // the writer is overwriting the others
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
		return nil, nil // it has left the ring, and will be in the next view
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
		return wholeTransactions(events), nil // the end of the last one may be only in the ring
	}
	c.files = segmentReader{}
	now := c.shared.view()
	if now.closed {
		return nil, ErrClosed
	}
	if now.oldest() > from {
		return nil, nil
	}
	// Before events are removed from a file, its segment is replaced in the view.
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
