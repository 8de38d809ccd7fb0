package client

import (
	"bufio"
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

// A frameReader parses a stream of server-sent events.
type frameReader struct {
	lines  *bufio.Reader
	onLine func() // called for every line, including comments
}

func newFrameReader(r io.Reader, onLine func()) *frameReader {
	return &frameReader{lines: bufio.NewReaderSize(r, 32<<10), onLine: onLine}
}

// next returns the next frame. An incomplete frame at the end of the stream is dropped.
func (f *frameReader) next() (*frame, error) {
	var e frame
	for size := 0; ; {
		line, err := f.line()
		if err != nil {
			return nil, err
		}
		f.onLine()
		if size += len(line); size > maxFrame {
			return nil, fmt.Errorf("%w: an event is longer than %d bytes", errFrame, maxFrame)
		}
		if len(line) == 0 {
			if e.event != "" || e.data != nil {
				return &e, nil
			}
			continue // The frame is empty, as it is after a comment line.
		}
		if err := e.set(line); err != nil {
			return nil, err
		}
	}
}

// line returns a copy of the next line, without its terminator.
func (f *frameReader) line() ([]byte, error) {
	var line []byte
	for {
		part, err := f.lines.ReadSlice('\n')
		line = append(line, part...)
		switch {
		case err == nil:
			return bytes.TrimRight(line, "\r\n"), nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		case len(line) > maxFrame:
			return nil, fmt.Errorf("%w: a line is longer than %d bytes", errFrame, maxFrame)
		}
	}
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
		}
		e.data = value
	case "id":
		if len(value) == 0 {
			e.hasID = false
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
