package event

import (
	"fmt"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Append adds events to the end of the log. They are invisible until Publish. Their offsets must have no
// gap, and transactions must be complete. After an error, the log cannot be used.
//
// The newest events stay in memory until they fill a block. Append does not fsync.
//
// The events are copied, so the caller may reuse their byte slices.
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
	// Encode all events into one buffer. The copies of the events that are kept in memory point into this
	// buffer.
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
	l.readers.previous.add(events)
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

// fixedSize estimates the size of an encoded event without its payload. Few events need more.
const fixedSize = 48

// earlyDivisor lowers the size limit of the active segment to Config.SegmentBytes / earlyDivisor after a
// call of Shrink. Shrink cannot remove the active segment, so closing it sooner lets a later call free its
// space.
const earlyDivisor = 8

// write adds the frames of events to the active segment. It first starts a new segment if the frames would
// exceed the size limit.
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

// flush writes the buffered events to the segment file. Readers can find them in the file once the next
// view is published.
func (l *Log) flush() error {
	if l.active.flush() {
		l.catalog.updateActive(l.active.written())
	}
	return l.active.err
}

// flushAndPublish calls flush and publishes a view with the updated segments. All appended events must have
// been published.
func (l *Log) flushAndPublish() error {
	if err := l.flush(); err != nil {
		return err
	}
	l.catalog.publishSegments()
	return nil
}

// rotate closes the active segment and starts a new segment, whose first event will have the offset
// l.head+1.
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
	if l.cfg.Dir == "" {
		l.trimBuffer()
	}
	l.ringSize.Store(l.ring.bytes)
	clear(l.pending)
	l.pending = l.pending[:0]
	if l.cfg.Dir != "" && l.ring.low > l.active.written().last+1 {
		// Some events have been evicted from the in-memory ring but are still in the write buffer. Flush
		// them, so that readers can find them in the file. If the flush fails, the next Append returns the
		// error.
		_ = l.flush()
	}
	l.catalog.publish(l.head, l.chain, l.ring)
	l.readers.notify()
	if l.rotated {
		l.rotated = false
		l.sealer.wake()
	}
}
