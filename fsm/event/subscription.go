package event

import (
	"context"
	"slices"
	"time"
)

// fileWork is about how long it takes to read a batch from a file.
const fileWork = time.Millisecond

// Subscription reads the events that a filter selects. It runs the filter itself, on the events of its
// topics; other events cost it nothing. It must not be used concurrently, and must be closed.
type Subscription struct {
	cursor Cursor
	filter Filter
	pacer  Pacer
	olds   oldReader
	inbox  *inbox

	until   uint64 // it reads all events up to this one, and then those of its inbox
	partial bool   // the last batch has ended inside a transaction
}

// Subscribe returns a subscription whose first event is the first selected one after offset after.
//
// Until it is closed, the log keeps what the subscription needs to decide on the events that are
// published after this call.
func (l *Log) Subscribe(after uint64, f Filter, pacer Pacer) *Subscription {
	s := &Subscription{
		cursor: Cursor{shared: l.readers, splits: true},
		filter: f, pacer: pacer, olds: oldReader{log: l.readers.olds},
		inbox: &inbox{needsOld: f.comparesItems(), woken: make(chan struct{}, 1)},
	}
	s.inbox.reading.Store(after)
	l.readers.dispatcher.join(&s.filter, s.inbox)
	s.Seek(after)
	return s
}

// Seek makes the subscription continue after an offset.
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

// Position returns the offset up to which all selected events were returned. whole is false after a
// Partial batch.
func (s *Subscription) Position() (offset uint64, whole bool) {
	s.hasUnread()
	return s.cursor.pos, !s.partial
}

// hasUnread skips the events that are of no interest, and reports whether there are others.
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

// read returns what the stream shows of the next batch of the cursor, or of its first events if ctx
// ends in between.
func (s *Subscription) read(ctx context.Context, limit int) (Batch, error) {
	defer s.pacer.Rest()
	defer s.olds.release()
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
	b.Events = nil // a new slice, so that the others are freed while the client reads
	for i, e := range events {
		shown, err := s.filter.selectPaced(ctx, e, s.olds.of, s.pacer)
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

// cutAt returns the part of b before an offset that the filter could not decide, or else a gap.
func (s *Subscription) cutAt(b Batch, undecided uint64) Batch {
	events := slices.DeleteFunc(b.Events, func(e *Event) bool { return e.Offset >= undecided })
	if len(events) > 0 {
		return Batch{Events: events, Last: undecided - 1}
	}
	// One gap up to the head, because most events until those in memory would cause another.
	head := s.cursor.shared.view().head
	return Batch{Gap: &Gap{From: undecided, To: head}, Last: head}
}
