package client

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// maxFrame is the size limit of an event.
const maxFrame = 1 << 30

var errFrame = errors.New("client: the response is not an event stream")

// A frame is one server-sent event.
type frame struct {
	event string
	data  []byte // the payload; the reader does not reuse this buffer
	id    uint64
	hasID bool
}

// isForeign reports whether the frame has neither an id nor a JSON object. No node sends such a frame, but a proxy
// may do so to keep the connection alive.
func (e *frame) isForeign() bool {
	return !e.hasID && !bytes.HasPrefix(bytes.TrimSpace(e.data), []byte("{"))
}

// A frameReader parses a stream of server-sent events.
type frameReader struct {
	source io.Reader
	buffer []byte
	unread []byte // the part of buffer that has been received but not parsed
	onLine func() // called for every line, including comments
	// started is set once the first line, which may begin with a byte order mark, has been read.
	started bool
	// afterCR is set if the last line has ended with a CR, to which a following LF belongs.
	afterCR bool
}

func newFrameReader(r io.Reader, onLine func()) *frameReader {
	return &frameReader{source: r, buffer: make([]byte, 32<<10), onLine: onLine}
}

// next returns the next frame that has a type and data. An incomplete frame at the end of the stream is dropped.
func (f *frameReader) next() (*frame, error) {
	var e frame
	for size := 0; ; {
		line, err := f.line()
		if err != nil {
			return nil, err
		}
		f.onLine()
		if !f.started {
			f.started = true
			line = bytes.TrimPrefix(line, []byte("\ufeff"))
		}
		if size += len(line); size > maxFrame {
			return nil, fmt.Errorf("%w: an event is longer than %d bytes", errFrame, maxFrame)
		}
		if len(line) == 0 {
			if e.event != "" && len(bytes.TrimSpace(e.data)) > 0 {
				return &e, nil
			}
			e, size = frame{}, 0
			continue
		}
		if err := e.set(line); err != nil {
			return nil, err
		}
	}
}

// line returns a copy of the next line, without its terminator, which is CRLF, LF or CR.
func (f *frameReader) line() ([]byte, error) {
	var line []byte
	for len(line) <= maxFrame {
		if err := f.fill(); err != nil {
			return nil, err
		}
		if f.afterCR {
			f.afterCR = false
			f.unread = bytes.TrimPrefix(f.unread, []byte("\n"))
		}
		part, _, _ := bytes.Cut(f.unread, []byte("\n"))
		part, _, f.afterCR = bytes.Cut(part, []byte("\r"))
		line = append(line, part...)
		if len(part) < len(f.unread) {
			f.unread = f.unread[len(part)+1:]
			return line, nil
		}
		f.unread = nil
	}
	return nil, fmt.Errorf("%w: a line is longer than %d bytes", errFrame, maxFrame)
}

// fill waits until f.unread is not empty.
func (f *frameReader) fill() error {
	if len(f.unread) > 0 {
		return nil
	}
	n, err := io.ReadAtLeast(f.source, f.buffer, 1)
	f.unread = f.buffer[:n]
	return err
}

// set parses one line of a frame. Unknown fields and comments are ignored.
func (e *frame) set(line []byte) error {
	name, value, _ := bytes.Cut(line, []byte(":"))
	value = bytes.TrimPrefix(value, []byte(" "))
	switch string(name) {
	case "event":
		e.event = string(value)
	case "data":
		if e.data != nil {
			value = append(append(e.data, '\n'), value...)
		} else if value == nil {
			value = []byte{} // A line without a colon is an empty line of data.
		}
		e.data = value
	case "id":
		if len(value) == 0 {
			e.id, e.hasID = 0, false
			return nil
		}
		id, err := strconv.ParseUint(string(value), 10, 64)
		if err != nil {
			return fmt.Errorf("%w: invalid event id %.20q", errFrame, value)
		}
		e.id, e.hasID = id, true
	}
	return nil
}
