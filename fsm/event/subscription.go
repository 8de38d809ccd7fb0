package event

import (
	"context"
	"slices"
	"time"
)

// fileWork is about how long it takes to read a batch from a file.
const fileWork = time.Millisecond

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
}

// Subscribe returns a subscription to the events that f selects, starting at offset after+1.
//
// For events that are published between this call and Close, the log keeps the previous values that the
// subscription needs to evaluate f.
func (l *Log) Subscribe(after uint64, f Filter, pacer Pacer) *Subscription {
	s := &Subscription{
		cursor: Cursor{shared: l.readers, splits: true},
		filter: f, pacer: pacer, previous: previousReader{source: l.readers.previous},
		inbox: &inbox{needsPrevious: f.comparesItems(), woken: make(chan struct{}, 1)},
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

// hasUnread moves the position past events that the filter cannot select, and reports whether any events
// remain to be read.
func (s *Subscription) hasUnread() bool {
	if s.cursor.pos >= s.until && !s.partial {
		s.cursor.pos, s.until = s.cursor.shared.dispatcher.take(s.inbox, s.cursor.pos)
	}
	return s.cursor.pos < s.until || s.partial
}

// Next returns the next selected events, like Cursor.Next, except that the batch may be Partial. A
// batch without events only reports that the position has changed.
func (s *Subscription) Next(ctx context.Context, limit int) (Batch, error) {
	for !s.hasUnread() {
		select {
		case <-ctx.Done():
			return Batch{}, ctx.Err()
		case <-s.cursor.shared.closed:
			return Batch{}, ErrClosed
		case <-s.inbox.woken:
		}
	}
	next := s.cursor.pos + 1
	b, err := s.read(ctx, limit)
	if err != nil {
		return Batch{}, err
	}
	if from, undecided := b.undecided(); undecided {
		b = s.cutAt(b, max(from, next))
	}
	s.moveTo(b.Last, b.Partial)
	s.inbox.sends.Store(len(b.Events) > 0)
	return b, nil
}

// read reads the cursor's next batch and applies the filter to it. If ctx ends partway through the batch,
// read returns the events that it has selected so far.
func (s *Subscription) read(ctx context.Context, limit int) (Batch, error) {
	defer s.pacer.Rest()
	defer s.previous.release()
	if s.cursor.behindRing() {
		if err := s.pacer.Work(ctx, fileWork); err != nil {
			return Batch{}, err
		}
	}
	before := s.cursor.pos
	b, err := s.cursor.Next(ctx, limit)
	if err != nil || s.filter.selectsAll() {
		return b, err
	}
	events := b.Events
	// Start a new slice, so that unselected events can be freed while the client reads.
	b.Events = nil
	for i, e := range events {
		shown, err := s.filter.selectPaced(ctx, e, s.previous.lookUp, s.pacer)
		switch {
		case err != nil && i == 0:
			s.cursor.pos = before
			return Batch{}, err
		case err != nil:
			b.Last, b.Partial = e.Offset-1, spanOf(e).first < e.Offset
			return b, nil
		case shown != nil:
			b.Events = append(b.Events, shown)
		}
	}
	return b, nil
}

// cutAt handles a batch in which the filter could not tell whether the reader is allowed to see an event.
// The second argument is the offset of that event, or of the start of its transaction. cutAt returns the
// part of b before that offset, or a Gap if that part has no events.
func (s *Subscription) cutAt(b Batch, undecided uint64) Batch {
	events := slices.DeleteFunc(b.Events, func(e *Event) bool { return e.Offset >= undecided })
	if len(events) > 0 {
		return Batch{Events: events, Last: undecided - 1}
	}
	// The filter could not decide because the item's previous value is no longer available. The same is
	// true of most later events on disk, so report one gap up to the head instead of many small gaps.
	head := s.cursor.shared.view().head
	return Batch{Gap: &Gap{From: undecided, To: head}, Last: head}
}
