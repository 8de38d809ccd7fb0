package event

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// span is the offsets from first to last. The zero value is empty.
type span struct{ first, last uint64 }

// spanOf returns the offset of e, or those of its transaction.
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

// inbox is what the dispatcher knows of a subscription. Its size does not depend on how far that lags.
type inbox struct {
	needsOld bool          // its filter compares items, and so their old versions
	woken    chan struct{} // capacity 1
	sends    atomic.Bool   // it had events to send when it was last woken
	reading  atomic.Uint64 // the offset after which it reads; idle = it has read all but due

	due span // has every later event that it may select; guarded by dispatcher.mu
}

// idle is the value of inbox.reading between two spans.
const idle = ^uint64(0)

// dispatcher wakes the subscriptions that may select a new event, so that the others cost nothing. It
// runs on its own goroutine and never runs a filter: that is left to each subscription.
type dispatcher struct {
	readers *readers
	active  atomic.Bool   // there are inboxes
	raised  chan struct{} // capacity 1: there are new events

	// round is held while events are dispatched. It guards the following fields and is locked before mu.
	round     sync.Mutex
	cursor    Cursor
	olds      oldReader
	interests interests
	touched   []*topic

	mu         sync.Mutex // is held only briefly; guards the following fields
	pos        uint64     // the last event that was dispatched, never inside a transaction
	inboxes    map[*inbox]struct{}
	unfiltered map[*inbox]struct{} // of the subscriptions that read every event, and get nothing from here
}

func newDispatcher(r *readers) *dispatcher {
	return &dispatcher{
		readers: r, raised: make(chan struct{}, 1),
		cursor: Cursor{shared: r, splits: true, urgent: true}, olds: oldReader{log: r.olds},
		interests: newInterests(), inboxes: map[*inbox]struct{}{}, unfiltered: map[*inbox]struct{}{},
	}
}

// raise is called after the view was replaced. It never blocks.
func (d *dispatcher) raise() {
	if d.active.Load() {
		wake(d.raised)
	}
}

// wake signals a channel of capacity 1, and reports whether it had no signal yet.
func wake(c chan<- struct{}) bool {
	select {
	case c <- struct{}{}:
		return true
	default:
		return false
	}
}

func (d *dispatcher) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.raised:
		}
		for more := true; more && ctx.Err() == nil; {
			var cost time.Duration
			cost, more = d.dispatch(ctx)
			pause(ctx, timer, cost)
		}
	}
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
		d.active.Store(true) // before the head is read, so that no later event is missed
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

// dispatch is one round. It returns about how much CPU time the subscriptions need that it has woken,
// and whether there are more events.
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

// classify notes the events up to head in their topics, or as many whole transactions as it can read in
// about maxRound. It returns the offsets that it has skipped because it could not read them.
func (d *dispatcher) classify(ctx context.Context, head uint64) (unread span) {
	const maxRound = 5 * time.Millisecond
	defer d.olds.release()
	start := time.Now()
	for partial := false; partial || d.cursor.pos < head && time.Since(start) < maxRound; {
		next := d.cursor.pos + 1
		b, err := d.read(ctx)
		if err != nil || b.Gap != nil { // each subscription finds out for itself
			d.cursor.pos = max(d.cursor.pos, head, d.readers.view().head)
			return span{next, d.cursor.pos}
		}
		for _, e := range b.Events {
			d.interests.each(e, &d.olds, func(t *topic) { d.touch(t, e) })
		}
		partial = b.Partial
	}
	return span{}
}

// read returns the next batch, which must have been published. It may have to wait for the next view, if
// the batch is on its way from the ring to a file, but not for a log that was truncated.
func (d *dispatcher) read(ctx context.Context) (Batch, error) {
	if b, err := d.cursor.read(ctx, d.readers.view(), defaultBatch); err != nil || b.Last != 0 {
		return b, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return d.cursor.Next(ctx, defaultBatch)
}

// touch notes that e belongs to a topic, which may be nil.
func (d *dispatcher) touch(t *topic, e *Event) {
	if t == nil {
		return
	}
	if t.touched.empty() {
		d.touched = append(d.touched, t)
	}
	t.touched.extend(spanOf(e))
}

// deliver adds events to inboxes and wakes them. It is called with mu held.
func deliver(inboxes map[*inbox]struct{}, events span) (cost time.Duration) {
	for in := range inboxes {
		in.due.extend(events)
		switch {
		case !wake(in.woken):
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

// take empties an inbox whose subscription has read up to pos. It returns what that must read next:
// the events after from, up to until.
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

// horizon returns the offset, at most head, up to which the subscriptions that count have read all that
// they need.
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
