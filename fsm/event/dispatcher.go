package event

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// span is an inclusive range of offsets. The zero value is empty.
type span struct{ first, last uint64 }

// spanOf returns the offsets of the transaction that contains e, or only the offset of e if it is in no
// transaction.
func spanOf(e *Event) span { return span{cmp.Or(e.TxFirst, e.Offset), max(e.TxLast, e.Offset)} }

func (s span) empty() bool { return s.last == 0 }

// extend makes s cover other as well.
func (s *span) extend(other span) {
	if s.empty() {
		*s = other
		return
	}
	s.first, s.last = min(s.first, other.first), max(s.last, other.last)
}

// inbox is the dispatcher's state for one subscription. It holds offsets instead of events, so its size is
// constant however far the subscription lags.
type inbox struct {
	// needsPrevious is set if the filter examines the content of items, and therefore needs their previous
	// values.
	needsPrevious bool
	// woken tells the subscription that it has new events to read. It has capacity 1.
	woken task.Signal
	// sends is set if the subscription's last batch had events to send. The dispatcher uses it to estimate
	// how much CPU time waking the subscription costs.
	sends atomic.Bool
	// reading is the subscription's position: the subscription is reading the events after this offset. Once
	// it has read all events that it has taken from the inbox, the field is set to the sentinel value named
	// idle.
	reading atomic.Uint64

	// due is the range of offsets that the subscription has yet to take from the inbox. It covers every
	// dispatched event that might match the subscription's filter. It is guarded by dispatcher.mu.
	due span
}

// idle is the value of inbox.reading while the subscription waits for more events.
const idle = ^uint64(0)

// dispatcher wakes only the subscriptions whose filters might match a new event, so that unaffected
// subscriptions use no CPU time. It runs on its own goroutine. It never evaluates a filter; each
// subscription does that itself.
type dispatcher struct {
	readers *readers
	active  atomic.Bool // whether any subscription has a filter
	raised  task.Signal // signals that there are new events

	// round is held while events are dispatched. It guards the following fields and is locked before mu.
	round     sync.Mutex
	cursor    Cursor
	previous  previousReader
	interests interests
	touched   []*topic

	mu      sync.Mutex // guards the following fields, and is held only briefly
	pos     uint64     // the offset of the last dispatched event, always at a transaction boundary
	inboxes map[*inbox]struct{}
	// unfiltered holds the inboxes of the subscriptions that read every event. The dispatcher does not wake
	// them, and only tracks their positions.
	unfiltered map[*inbox]struct{}
}

func newDispatcher(r *readers) *dispatcher {
	return &dispatcher{
		readers: r, raised: task.NewSignal(),
		cursor: Cursor{shared: r, splits: true}, previous: previousReader{source: r.previous},
		interests: newInterests(), inboxes: map[*inbox]struct{}{}, unfiltered: map[*inbox]struct{}{},
	}
}

// raise tells the dispatcher that a new view was published. It never blocks.
func (d *dispatcher) raise() {
	if d.active.Load() {
		d.raised.Notify()
	}
}

func (d *dispatcher) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	d.raised.Serve(ctx, 0, func(ctx context.Context) {
		for more := true; more && ctx.Err() == nil; {
			var cost time.Duration
			cost, more = d.dispatch(ctx)
			pause(ctx, timer, cost)
		}
	})
}

// join adds a subscription. Its inbox gets the events that were not dispatched yet.
func (d *dispatcher) join(f *Filter, in *inbox) {
	if f.selectsAll() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.unfiltered[in] = struct{}{}
		return
	}
	d.round.Lock()
	defer d.round.Unlock()
	d.interests.add(f, in)
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.inboxes) == 0 {
		// d.raise ignores new events while d.active is false. Set d.active before reading the head, so that
		// no event after the head is missed.
		d.active.Store(true)
		d.pos = d.readers.view().head
		d.cursor.pos = d.pos
	}
	d.inboxes[in] = struct{}{}
}

// leave undoes join.
func (d *dispatcher) leave(f *Filter, in *inbox) {
	if f.selectsAll() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.unfiltered, in)
		return
	}
	d.round.Lock()
	defer d.round.Unlock()
	d.interests.remove(f, in)
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.inboxes, in)
	d.active.Store(len(d.inboxes) > 0)
}

// dispatch wakes the subscriptions for one round of new events. It returns an estimate of the CPU time that
// the woken subscriptions will need, and whether more events remain.
func (d *dispatcher) dispatch(ctx context.Context) (cost time.Duration, more bool) {
	d.round.Lock()
	defer d.round.Unlock()
	if !d.active.Load() {
		return 0, false
	}
	head := d.readers.view().head
	unread := d.classify(ctx, head)

	d.mu.Lock()
	defer d.mu.Unlock()
	if !unread.empty() {
		cost += deliver(d.inboxes, unread)
	}
	for _, t := range d.touched {
		cost += deliver(t.subscribers, t.touched)
		t.touched = span{}
	}
	clear(d.touched)
	d.touched, d.pos = d.touched[:0], d.cursor.pos
	return cost, d.pos < head
}

// classify reads the events up to head and records which topics (classes of events that have subscribers)
// they belong to. After running for about maxRound, it stops at the next transaction boundary. It returns
// the offsets that it has skipped because it could not read them.
func (d *dispatcher) classify(ctx context.Context, head uint64) (unread span) {
	const maxRound = 5 * time.Millisecond
	defer d.previous.release()
	start := time.Now()
	for partial := false; partial || d.cursor.pos < head && time.Since(start) < maxRound; {
		next := d.cursor.pos + 1
		b, err := d.read(ctx)
		if err != nil || b.Gap != nil { // Wake all subscriptions, so that each handles the error or gap itself.
			d.cursor.pos = max(d.cursor.pos, head, d.readers.view().head)
			return span{next, d.cursor.pos}
		}
		for _, e := range b.Events {
			d.interests.each(e, &d.previous, func(t *topic) { d.touch(t, e) })
		}
		partial = b.Partial
	}
	return span{}
}

// read returns the next batch of events, which must have been published. If the events have left the ring
// and are not yet visible in a file, read waits for the next view. The wait has a timeout, because the
// events never appear if the log was truncated.
func (d *dispatcher) read(ctx context.Context) (Batch, error) {
	if b, err := d.cursor.read(ctx, d.readers.view(), defaultBatch); err != nil || b.Last != 0 {
		return b, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return d.cursor.next(ctx, defaultBatch)
}

// touch records that e belongs to the topic t. It does nothing if t is nil.
func (d *dispatcher) touch(t *topic, e *Event) {
	if t == nil {
		return
	}
	if t.touched.empty() {
		d.touched = append(d.touched, t)
	}
	t.touched.extend(spanOf(e))
}

// deliver marks events as due in each inbox and wakes the inbox's subscription. It returns the estimated
// CPU time of the woken subscriptions. The caller holds dispatcher.mu.
func deliver(inboxes map[*inbox]struct{}, events span) (cost time.Duration) {
	for in := range inboxes {
		in.due.extend(events)
		pending := len(in.woken) > 0
		in.woken.Notify()
		switch {
		case pending:
		case in.sends.Load():
			cost += wakeCost
		default:
			cost += silentWakeCost
		}
	}
	return cost
}

// position returns the offset up to which events were dispatched.
func (d *dispatcher) position() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pos
}

// take empties the inbox of a subscription that has read up to pos. It returns the range of offsets (from,
// until] that the subscription must read next. until is zero if there is nothing to read.
func (d *dispatcher) take(in *inbox, pos uint64) (from, until uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	due := in.due
	in.due = span{}
	if due.last <= pos {
		in.reading.Store(idle)
		return max(pos, d.pos), 0
	}
	from = max(pos, due.first-1)
	in.reading.Store(from)
	return from, due.last
}

// horizon returns the highest offset such that the subscriptions need only later events. The result is at
// most head. The callback counts selects the subscriptions to consider.
func (d *dispatcher) horizon(head uint64, counts func(*inbox) bool) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	horizon := head
	for in := range d.unfiltered {
		if counts(in) {
			horizon = min(horizon, in.reading.Load())
		}
	}
	for in := range d.inboxes {
		if !counts(in) {
			continue
		}
		horizon = min(horizon, d.pos, in.reading.Load())
		if !in.due.empty() {
			horizon = min(horizon, in.due.first-1)
		}
	}
	return horizon
}
