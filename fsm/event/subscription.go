package event

import (
	"context"

	"github.com/kissvdb/kissvdb/internal/task"
)

// MaxSelected is the approximate limit on the rendered size of a Subscription's batch. An event that is larger
// forms a batch of its own.
const MaxSelected = 32 << 10

// Subscription reads the events that a filter selects. The dispatcher wakes it only for events that may
// match, and the subscription then evaluates the filter itself. It must not be used concurrently, and must
// be closed.
type Subscription struct {
	cursor   Cursor
	filter   Filter
	pacer    Pacer
	previous previousReader
	inbox    *inbox

	until   uint64 // the offset up to which to read before consulting the inbox again
	partial bool   // whether the last batch ended inside a transaction
	starved bool   // whether the last batch ended because the pacer allowed no more work
}

// Subscribe returns a subscription to the events that f selects, starting at offset after+1.
//
// For events that are published between this call and Close, the log keeps the previous values that the
// subscription needs to evaluate f.
func (l *Log) Subscribe(after uint64, f Filter, pacer Pacer) *Subscription {
	s := &Subscription{
		cursor: Cursor{shared: l.readers, splits: true},
		filter: f, pacer: pacer, previous: previousReader{source: l.readers.previous},
		inbox: &inbox{needsPrevious: f.comparesItems(), woken: task.NewSignal()},
	}
	s.inbox.reading.Store(after)
	l.readers.dispatcher.join(&s.filter, s.inbox)
	s.Seek(after)
	return s
}

// Seek makes the subscription continue at offset after+1.
func (s *Subscription) Seek(after uint64) {
	s.moveTo(after, false)
	s.until = idle
	if shared := s.cursor.shared; !s.filter.selectsAll() {
		s.until = max(shared.dispatcher.position(), shared.view().head)
	}
}

// moveTo sets the position, which is inside a transaction if partial is set.
func (s *Subscription) moveTo(pos uint64, partial bool) {
	s.cursor.pos, s.partial = pos, partial
	s.inbox.reading.Store(pos)
}

// Close releases the subscription.
func (s *Subscription) Close() { s.cursor.shared.dispatcher.leave(&s.filter, s.inbox) }

// Position returns the offset up to which all selected events have been returned. The result whole is false
// if that offset is inside a transaction.
func (s *Subscription) Position() (offset uint64, whole bool) {
	s.hasUnread()
	return s.cursor.pos, !s.partial
}

// HasMore reports whether Next would return a batch without waiting for new events.
func (s *Subscription) HasMore() bool {
	return s.hasUnread() && s.cursor.pos < s.cursor.shared.view().head
}

// hasUnread moves the position past events that the filter cannot select, and reports whether any events
// remain to be read.
func (s *Subscription) hasUnread() bool {
	if s.cursor.pos >= s.until && !s.partial {
		s.cursor.pos, s.until = s.cursor.shared.dispatcher.take(s.inbox, s.cursor.pos)
	}
	return s.cursor.pos < s.until || s.partial
}

// Next returns the next selected events, like Cursor.Next, except that the batch is limited to MaxSelected, and
// may therefore be Partial. A batch without events only reports that the position has changed.
//
// The subscription keeps no reference to the batch. The pacer's turn continues after Next has returned, so that it
// covers the rendering. The caller must call Pacer.Rest before it blocks anywhere but in Next.
func (s *Subscription) Next(ctx context.Context, limit int) (Batch, error) {
	for {
		s.pacer.Rest()
		if err := s.awaitUnread(ctx); err != nil {
			return Batch{}, err
		}
		behind, err := s.awaitTurn(ctx)
		if err != nil {
			return Batch{}, err
		}
		v := s.cursor.shared.view()
		b, err := s.read(ctx, v, limit, behind)
		if err != nil || b.Last != 0 {
			return b, err
		}
		s.pacer.Rest()
		if err := s.cursor.shared.awaitChange(ctx, v); err != nil {
			return Batch{}, err
		}
	}
}

// awaitUnread waits until the dispatcher has found events that the filter may select.
func (s *Subscription) awaitUnread(ctx context.Context) error {
	for !s.hasUnread() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.cursor.shared.closed:
			return ErrClosed
		case <-s.inbox.woken:
		}
	}
	return nil
}

// awaitTurn waits for the pacer if the next batch is likely to need a turn, and reports whether the subscription
// is far behind. It waits before the batch is read, so that waiting subscriptions hold no events.
func (s *Subscription) awaitTurn(ctx context.Context) (behind bool, err error) {
	v := s.cursor.shared.view()
	switch {
	case s.cursor.behindRing(v) || s.cursor.pos+defaultBatch < min(v.head, s.until):
		return true, s.pacer.CatchUp(ctx)
	case s.starved && s.cursor.pos < v.head:
		return false, s.pacer.Work(ctx, BatchWork)
	}
	return false, nil
}

// read returns the selected events of the next batch in v, and moves the position past them. The result is empty
// if v has no further events.
func (s *Subscription) read(ctx context.Context, v *view, limit int, behind bool) (Batch, error) {
	defer s.previous.release()
	cursor := s.cursor
	b, err := cursor.read(ctx, v, limit)
	if err != nil || b.Last == 0 {
		return Batch{}, err
	}
	next := s.cursor.pos + 1
	if b.Gap == nil {
		if b, err = s.selectPaced(ctx, b, behind); err != nil {
			return Batch{}, err
		}
		s.cursor.shared.count(b, int(b.Last-s.cursor.pos))
	}
	if from, undecided := b.undecided(); undecided {
		b = s.cutAt(b, max(from, next))
	}
	s.moveTo(b.Last, b.Partial)
	s.inbox.sends.Store(len(b.Events) > 0)
	return b, nil
}

// selectPaced applies the filter to as many events of b as it can without waiting for the pacer. If it has to wait
// for the first event, it drops the others, so that they can be freed in the meantime.
func (s *Subscription) selectPaced(ctx context.Context, b Batch, behind bool) (Batch, error) {
	m := matcher{ctx: s.cursor.shared.ended, pacer: s.pacer, previous: &s.previous, shares: behind}
	selected, ok := s.selectFrom(b, &m)
	s.starved = m.err != nil
	if ok {
		return selected, nil
	}
	m.ctx, m.err = ctx, nil
	selected, _ = s.selectFrom(Batch{Events: []*Event{b.Events[0]}, fromFiles: b.fromFiles}, &m)
	return selected, m.err
}

// selectFrom applies the filter to the events of b, until the selected events reach MaxSelected or m fails. ok is
// false if m fails at the first event.
func (s *Subscription) selectFrom(b Batch, m *matcher) (_ Batch, ok bool) {
	events := b.Events
	var selected []*Event
	if s.filter.selectsAll() && !b.fromFiles {
		selected = events[:0] // Only a batch from the ring has a slice of its own.
	}
	size, n := 0, 0
	for ; n < len(events); n++ {
		shown, err := s.filter.selectWith(m, events[n])
		if err != nil {
			break
		}
		if shown == nil {
			continue
		}
		if size += shown.frameSize(); size > MaxSelected && len(selected) > 0 {
			break
		}
		selected = append(selected, shown)
	}
	if n == 0 {
		return Batch{}, false
	}
	// End inside a transaction only if the batch has nothing else, because readers act on whole transactions.
	events = events[:n]
	if whole := wholeTransactions(events); len(whole) > 0 {
		events = whole
	}
	last := events[len(events)-1]
	b.Events, b.Last, b.Partial = upTo(selected, last.Offset), last.Offset, !last.atTxBoundary()
	return b, true
}

// upTo returns the leading events whose offsets are at most last.
func upTo(events []*Event, last uint64) []*Event {
	for len(events) > 0 && events[len(events)-1].Offset > last {
		events = events[:len(events)-1]
	}
	return events
}

// cutAt handles a batch in which the filter could not tell whether the reader is allowed to see an event.
// The second argument is the offset of that event, or of the start of its transaction. cutAt returns the
// part of b before that offset, or a Gap if that part has no events.
func (s *Subscription) cutAt(b Batch, undecided uint64) Batch {
	events := upTo(b.Events, undecided-1)
	if len(events) > 0 {
		return Batch{Events: events, Last: undecided - 1}
	}
	// The filter could not decide because the item's previous value is no longer available. The same is
	// true of most later events on disk, so report one gap up to the head instead of many small gaps.
	head := s.cursor.shared.view().head
	return Batch{Gap: &Gap{From: undecided, To: head}, Last: head}
}
