package api

import (
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// rowFlushInterval is the longest time that a row is buffered before it is sent.
const rowFlushInterval = 20 * time.Millisecond

// rowBuffers holds the empty buffers of streams that have ended.
var rowBuffers = sync.Pool{New: func() any { return new([]byte) }}

// rowStream sends the rows of a query as they are found, one per line.
type rowStream struct {
	pauses *pauseWatch
	format rowFormat
	names  [][]byte
	// started is true once a row has been produced, after which the response header may have been sent.
	started bool

	// mu guards the following fields, which the timer's goroutine also uses.
	mu       sync.Mutex
	w        *response // the response, or nil after close
	buf      []byte
	timer    *time.Timer
	timerSet bool  // whether a flush is scheduled
	err      error // the first error from writing to the client
}

// newRowStream sets the headers of w. The demands are those for what the stream holds apart from the slot of its
// token. The caller must close the stream.
func newRowStream(w *response, format rowFormat, policy streamPolicy, demands ...demand) *rowStream {
	w.streaming = true
	w.Header()["Content-Type"] = ndjsonType
	w.Header()["X-Accel-Buffering"] = noBuffering
	demands = append(demands, w.meter.awaitRival)
	s := &rowStream{pauses: policy.watchPauses(w, demands...), format: format, w: w, buf: *rowBuffers.Get().(*[]byte)}
	s.timer = time.AfterFunc(time.Hour, s.flushPending)
	return s
}

// Head implements node.SQLSink.
func (s *rowStream) Head(columns, types []string) {
	s.names = quotedNames(columns)
	s.buf = s.buf[:0]
	s.appendLine(newColumnInfo(columns, types))
}

// Row implements node.SQLSink.
func (s *rowStream) Row(values []record.SQLValue) (full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = true
	s.buf = append(s.format.appendRow(s.buf, s.names, values), '\n')
	if !s.timerSet {
		s.timerSet = true
		s.timer.Reset(rowFlushInterval)
	}
	return len(s.buf) >= chunkSize || s.err != nil
}

// appendLine buffers a line that is not a row.
func (s *rowStream) appendLine(v any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.buf = append(wire.Append(s.buf, v), '\n')
}

// Flush implements node.SQLSink.
func (s *rowStream) Flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timer.Stop() // Its callback would only wait for this flush.
	s.timerSet = false
	s.flushLocked()
	return s.err
}

// end sends the remaining lines. If the whole result is short, end writes it without a flush, so that net/http
// can send the complete response in one packet.
func (s *rowStream) end(r *request) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.w.status == 0 && len(s.buf) <= maxAutoLength {
		_, s.err = s.w.Write(s.buf)
		s.releaseBuffer()
		return s.err
	}
	s.flushLocked()
	s.releaseBuffer()
	if s.err == nil {
		s.pauses.policy.awaitLastRows(s.w, r)
	}
	return s.err
}

// releaseBuffer leaves the buffer to a later stream.
func (s *rowStream) releaseBuffer() {
	rowBuffers.Put(new(recycle(s.buf)))
	s.buf = nil
}

// flushPending is the timer's callback. It sends the buffered lines unless the stream is closed.
func (s *rowStream) flushPending() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timerSet = false
	if s.w != nil {
		s.flushLocked()
	}
}

// flushLocked sends the buffered lines. If the client does not read for too long, the stream
// ends.
func (s *rowStream) flushLocked() {
	if s.err != nil || len(s.buf) == 0 {
		return
	}
	if s.err = s.pauses.during(s.send); s.err == nil {
		s.err = s.w.meter.flushed() // A wait for the token's rate is not a pause of the client.
	}
	s.buf = s.buf[:0]
}

// send passes the buffered lines to the connection.
func (s *rowStream) send() error { return s.w.push(s.buf) }

// close stops the timer and detaches the stream from the response.
func (s *rowStream) close() {
	s.timer.Stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.pauses.policy.limitLastWrite(s.w)
	}
	s.w = nil
}
