package event

import (
	"fmt"
	"os"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/durable"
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
			return fmt.Errorf("event: append of offset %d behind %d", events[i].Offset, l.head+uint64(i))
		}
		size += frameHeader + maxFixed + payload(&events[i])
	}
	// The events in the ring share the written bytes: one allocation for all events of
	// a call.
	buf := make([]byte, 0, size)
	batch := make([]Event, len(events))
	frames := make([][]byte, len(events))
	chain := l.chain
	for i := range events {
		start := len(buf)
		buf = appendFrame(buf, &events[i])
		frame := buf[start:]
		decoded, err := decodeFrame(frame, events[i].Offset)
		if err != nil {
			return fmt.Errorf("event: append: %w", err)
		}
		decoded.Old = events[i].Old
		chain = record.Chain(chain, frame[frameHeader:])
		batch[i].Event, batch[i].chain = decoded, chain
		frames[i] = frame
	}
	if l.cfg.Dir != "" {
		if err := l.write(batch, frames, len(buf)); err != nil {
			return fmt.Errorf("event: append: %w", err)
		}
	}
	l.head += uint64(len(events))
	l.chain = chain
	for i := range batch {
		l.pending = append(l.pending, &batch[i])
	}
	return nil
}

// maxFixed is the maximum size of an encoded event without its payload.
const maxFixed = 96

// write adds the frames of events, of size bytes, to the active segment. If that would exceed
// SegmentBytes, it starts a new one.
func (l *Log) write(events []Event, frames [][]byte, size int) error {
	if l.size > headerSize && l.size+int64(size) > l.segmentBytes() {
		if err := l.rotate(); err != nil {
			return err
		}
	}
	l.size += int64(size)
	for i := range events {
		if err := l.active.add(frames[i], &events[i].Event); err != nil {
			return err
		}
	}
	l.showActive()
	return l.failed
}

// flush writes the events to the file that are only in memory.
func (l *Log) flush() error {
	if l.active == nil || len(l.active.buf) == 0 || l.failed != nil {
		return l.failed
	}
	l.failed = l.active.flush()
	l.showActive()
	return l.failed
}

// settle writes all events to files, where readers find them. All must have been published.
func (l *Log) settle() error {
	if err := l.flush(); err != nil || l.cfg.Dir == "" {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.showSegments()
	return nil
}

// showActive lets readers have what was written to the active segment. They see it after the
// next change of the view.
func (l *Log) showActive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.segs) - 1
	if l.segs[n].last == l.active.seg.last {
		return
	}
	seg := l.active.seg
	l.segs = append(l.segs[:n:n], &seg)
}

// rotate closes the active segment after head and starts the next one. Segments beyond
// the retention are removed from the list; the background deletes their files.
func (l *Log) rotate() error {
	if err := l.flush(); err != nil {
		return err
	}
	number := l.number + 1
	file, active, err := l.create(l.cfg.Dir, number, l.head+1, l.chain)
	if err != nil {
		return err
	}
	if err := l.file.Close(); err != nil {
		_ = file.Close()
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	begun := active.seg
	segs := append(l.segs[:len(l.segs):len(l.segs)], &begun)
	if drop := len(segs) - max(l.cfg.Retention, 1); drop > 0 {
		for _, seg := range segs[:drop] {
			l.dropped = append(l.dropped, seg.path)
		}
		segs = segs[drop:]
	}
	l.segs = segs
	l.number, l.active, l.file, l.size = number, active, file, headerSize
	l.rotated = true
	l.closeEarly.Store(false)
	return nil
}

// create creates an empty segment in dir.
func (l *Log) create(dir string, number, first, chain uint64) (*os.File, *segmentWriter, error) {
	path := segmentPath(dir, number)
	f, err := durable.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return nil, nil, err
	}
	s, err := newSegmentWriter(f, l.enc, first, chain)
	if err != nil {
		_ = f.Close()
		return nil, nil, err
	}
	s.seg.number, s.seg.path = number, path
	return f, s, nil
}

// Publish makes all appended events visible and wakes the cursors.
func (l *Log) Publish() {
	if len(l.pending) == 0 {
		return
	}
	if l.cfg.Dir != "" {
		l.ring.limit = l.ringLimit.Load()
	}
	for _, e := range l.pending {
		l.ring.add(e)
	}
	if l.cfg.Dir != "" {
		l.ringSize.Store(l.ring.bytes)
	}
	clear(l.pending)
	l.pending = l.pending[:0]
	if l.active != nil && l.ring.low > l.active.seg.last+1 {
		_ = l.flush() // the next Append returns the error
	}
	l.mu.Lock()
	l.show()
	l.trash = append(l.trash, l.dropped...) // not before no view has them
	l.dropped = nil
	l.mu.Unlock()
	l.changed.raise()
	l.selects.raise()
	if l.rotated {
		l.rotated = false
		l.wakeBackground()
	}
}
