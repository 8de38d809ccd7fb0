package event

import (
	"encoding/binary"
	"errors"
	"os"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// activeSegment is the open file that events are appended to. Only the goroutine that applies Raft entries
// uses it. If the log keeps no files (memory mode), it stays the zero value.
type activeSegment struct {
	number uint64 // the highest segment number so far
	file   *os.File
	writer *segmentWriter
	size   int64 // the size of the segment in bytes, before compression
	err    error // the error of a failed flush, which is permanent
}

// start switches to a new, empty segment. first is the offset that its first event will have, and chain is
// the hash chain before that event.
func (a *activeSegment) start(d *directory, first, chain uint64) error {
	file, writer, err := d.create(d.path, a.number+1, first, chain)
	if err != nil {
		return err
	}
	return a.switchTo(file, writer)
}

// resume switches to seg, and truncates its file after the last block.
func (a *activeSegment) resume(d *directory, seg *segment) error {
	file, err := durable.OpenFile(seg.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	err = file.Truncate(seg.size)
	writer := continueSegment(durable.Appender(file, seg.size), d.enc, *seg)
	return errors.Join(err, a.switchTo(file, writer))
}

func (a *activeSegment) switchTo(file *os.File, writer *segmentWriter) error {
	err := a.close()
	a.file, a.writer, a.size = file, writer, writer.seg.content()
	a.number = max(a.number, writer.seg.number)
	return err
}

// add appends events, whose encoded form is frames. They are buffered until they fill a block.
func (a *activeSegment) add(events []record.Event, frames []byte) error {
	a.size += int64(len(frames))
	for i := range events {
		size := frameHeader + binary.LittleEndian.Uint32(frames)
		if err := a.writer.add(frames[:size], &events[i]); err != nil {
			return err
		}
		frames = frames[size:]
	}
	return a.err
}

// flush writes the buffered events as a block, and reports whether it attempted a write. An error is stored
// in a.err.
func (a *activeSegment) flush() bool {
	if a.writer == nil || len(a.writer.buf) == 0 || a.err != nil {
		return false
	}
	a.err = a.writer.flush()
	return true
}

// written returns a description of the segment file, without the events that are still buffered.
func (a *activeSegment) written() segment { return a.writer.seg }

// close closes the file without a flush.
func (a *activeSegment) close() error {
	if a.file == nil {
		return nil
	}
	return a.file.Close()
}
