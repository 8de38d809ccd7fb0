package event

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Append adds events after the newest one. They are invisible until Publish. Their offsets
// must have no gap, and transactions must be complete. After an error, the log cannot be used.
//
// The newest events are only in memory until there are enough for a block. No fsync follows.
//
// The events are copied; their byte slices may be reused.
func (l *Log) Append(events []record.Event) error {
	if len(events) == 0 {
		return nil
	}
	size := 0
	for i := range events {
		if events[i].Offset != l.head+1+uint64(i) {
			return fmt.Errorf("event: append of offset %d after %d", events[i].Offset, l.head+uint64(i))
		}
		size += frameHeader + fixedSize + payload(&events[i])
	}
	// The events in the ring share the written bytes: one allocation for all events of
	// a call.
	buf := make([]byte, 0, size)
	skipped := l.ring.overflow(events)
	batch := make([]Event, len(events)-skipped)
	chain, base := l.chain, l.chain
	for i := range events {
		start := len(buf)
		buf = appendFrame(buf, &events[i])
		frame := buf[start:]
		chain = record.Chain(chain, frame[frameHeader:])
		if i < skipped {
			base = chain
			continue
		}
		decoded, err := decodeFrame(frame, events[i].Offset)
		if err != nil {
			return fmt.Errorf("event: append: %w", err)
		}
		decoded.Old = events[i].Old
		batch[i-skipped].Event, batch[i-skipped].chain = decoded, chain
	}
	if l.cfg.Dir != "" {
		if err := l.write(events, buf); err != nil {
			return fmt.Errorf("event: append: %w", err)
		}
	}
	l.readers.olds.add(events)
	if skipped > 0 {
		l.pending, l.skipped, l.skippedChain = nil, l.head+uint64(skipped), base
	}
	l.head += uint64(len(events))
	l.chain = chain
	for i := range batch {
		l.pending = append(l.pending, &batch[i])
	}
	return nil
}

// fixedSize is the size of an encoded event without its payload, which few events exceed.
const fixedSize = 48

// earlyDivisor divides SegmentBytes for the active segment after Shrink.
const earlyDivisor = 8

// write adds the frames of events to the active segment. If that would exceed
// its size limit, it starts a new one.
func (l *Log) write(events []record.Event, frames []byte) error {
	limit := l.cfg.SegmentBytes
	if l.rotateEarly.Load() {
		limit /= earlyDivisor
	}
	if l.active.size > headerSize && l.active.size+int64(len(frames)) > limit {
		if err := l.rotate(); err != nil {
			return err
		}
	}
	if err := l.active.add(events, frames); err != nil {
		return err
	}
	l.catalog.updateActive(l.active.written())
	return nil
}

// flush writes the buffered events to the file. Readers find them there after the next
// change of the view.
func (l *Log) flush() error {
	if l.active.flush() {
		l.catalog.updateActive(l.active.written())
	}
	return l.active.err
}

// flushAndPublish is flush with a change of the view. All events must have been published.
func (l *Log) flushAndPublish() error {
	if err := l.flush(); err != nil {
		return err
	}
	l.catalog.publishSegments()
	return nil
}

// rotate closes the active segment after head and starts the next one.
func (l *Log) rotate() error {
	if err := l.flush(); err != nil {
		return err
	}
	if err := l.active.start(l.dir, l.head+1, l.chain); err != nil {
		return err
	}
	l.catalog.addActive(l.active.written(), l.cfg.Retention)
	l.rotated = true
	l.rotateEarly.Store(false)
	return nil
}

// Publish makes all appended events visible and wakes the cursors.
func (l *Log) Publish() {
	if len(l.pending) == 0 && l.skipped == 0 {
		return
	}
	if l.skipped != 0 {
		l.ring.skip(l.skipped, l.skippedChain)
		l.skipped = 0
	}
	if l.cfg.Dir != "" {
		l.ring.limit = l.ringLimit.Load()
	}
	for _, e := range l.pending {
		l.ring.add(e)
	}
	if l.cfg.Dir != "" {
		l.ringSize.Store(l.ring.bytes)
	} else {
		l.trimBuffer()
	}
	clear(l.pending)
	l.pending = l.pending[:0]
	if l.cfg.Dir != "" && l.ring.low > l.active.written().last+1 {
		_ = l.flush() // the ring has evicted buffered events; the next Append returns the error
	}
	l.catalog.publish(l.head, l.chain, l.ring)
	l.readers.notify()
	if l.rotated {
		l.rotated = false
		l.sealer.wake()
	}
}
