package event

import (
	"context"
	"slices"
)

// Subscription reads the events that a filter selects. An event that it does not select
// costs it nothing. It must not be used concurrently, and must be closed.
type Subscription struct {
	cursor *Cursor // the position; it also reads the events that group no longer has
	filter Filter
	group  *group // nil = all events are selected
}

// Subscribe returns a subscription whose first event is the first selected one after
// offset after.
func (l *Log) Subscribe(after uint64, f Filter) *Subscription {
	s := &Subscription{cursor: l.Cursor(after), filter: f}
	if f.id != "" {
		s.group = l.readers.dispatcher.join(f)
	}
	return s
}

// Close releases the subscription.
func (s *Subscription) Close() {
	if s.group != nil {
		s.cursor.shared.dispatcher.leave(s.group)
	}
}

// Position returns the offset up to which all selected events were returned.
func (s *Subscription) Position() uint64 {
	if s.group != nil {
		if hits, upTo, _, ok := s.cursor.shared.dispatcher.selected(s.group, s.cursor.pos, false); ok && len(hits) == 0 {
			s.cursor.pos = upTo
		}
	}
	return s.cursor.pos
}

// Next returns the next selected events, like Cursor.Next. A batch without events only
// reports that the position has changed.
func (s *Subscription) Next(ctx context.Context, limit int) (Batch, error) {
	if s.group == nil {
		return s.cursor.Next(ctx, limit)
	}
	next := s.cursor.pos + 1
	b, err := s.nextSelected(ctx, limit)
	from, undecided := b.Undecided()
	if !undecided {
		return b, err
	}
	b.Events = slices.DeleteFunc(b.Events, func(e *Event) bool { return e.Offset >= from })
	if b.Last = from - 1; len(b.Events) == 0 {
		// One gap up to the head, because most events until those in memory would cause another.
		b = Batch{Last: s.cursor.shared.view().head}
		b.Gap = &Gap{From: max(from, next), To: b.Last}
	}
	s.cursor.pos = b.Last
	return b, err
}

// nextSelected is Next for a subscription with a filter.
func (s *Subscription) nextSelected(ctx context.Context, limit int) (Batch, error) {
	if limit <= 0 {
		limit = defaultBatch
	}
	shared := s.cursor.shared
	for {
		if shared.view().closed {
			return Batch{}, ErrClosed
		}
		hits, upTo, changed, ok := shared.dispatcher.selected(s.group, s.cursor.pos, true)
		if !ok {
			return s.readLog(ctx, limit)
		}
		if len(hits) > 0 {
			if b, ok := s.collect(hits, upTo, limit); ok {
				return b, nil
			}
			return s.readLog(ctx, limit)
		}
		s.cursor.pos = upTo
		select {
		case <-ctx.Done():
			return Batch{}, ctx.Err()
		case <-changed:
		}
	}
}

// collect returns the events of hits, which are complete up to an offset. ok is false if
// one is no longer in memory.
func (s *Subscription) collect(hits []hit, upTo uint64, limit int) (b Batch, ok bool) {
	ring := s.cursor.shared.view().ring
	b.Events = make([]*Event, 0, min(limit, len(hits)))
	bytes := 0
	for _, h := range hits {
		if n := len(b.Events); n > 0 && (n >= limit || bytes >= batchBytes) {
			if last := b.Events[n-1]; h.offset > last.TxLast {
				upTo = max(last.Offset, last.TxLast)
				break
			}
		}
		e := ring.get(h.offset)
		if e == nil {
			return Batch{}, false
		}
		bytes += payload(&e.Event)
		if h.replaced {
			e = s.filter.Select(e)
		}
		b.Events = append(b.Events, e)
	}
	s.cursor.pos, b.Last = upTo, upTo
	return b, true
}

// readLog reads the log itself, from memory or disk.
func (s *Subscription) readLog(ctx context.Context, limit int) (Batch, error) {
	b, err := s.cursor.Next(ctx, limit)
	b.Events = s.filter.SelectAll(b.Events)
	return b, err
}
