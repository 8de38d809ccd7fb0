package api

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

var linesType = []string{"application/x-ndjson"}

// rowFlushInterval is how long a row may wait to be sent together with others.
const rowFlushInterval = 20 * time.Millisecond

// wantsLines reports whether a client requests rows as a stream of lines.
func wantsLines(header http.Header) bool {
	for _, accept := range header["Accept"] {
		if strings.Contains(accept, linesType[0]) {
			return true
		}
	}
	return false
}

// rowStream sends the rows of a query as they are found, one per line.
type rowStream struct {
	server *Server
	ctl    *http.ResponseController
	shape  rowShape
	names  [][]byte

	mu         sync.Mutex // guards the following fields, which the timer uses, too
	rw         *response  // nil = the request has ended
	flushTimer *time.Timer
	timerSet   bool  // flushTimer will fire
	started    bool  // a line was written: an error becomes another line
	err        error // of a write
}

// streamSQL sends the result of a query of any size. The first line has the columns. An
// error after that is the last line.
func (s *Server) streamSQL(rw *response, r *http.Request, statement record.SQLStatement, shape rowShape, level node.Read) error {
	wait, cancel := s.deadline(r)
	defer cancel()
	rows, err := s.node.SQL.Rows(wait, level)
	if err != nil {
		return err
	}
	defer rows.Close()
	rw.streaming = true
	rw.setOffset(rows.Offset)
	rw.Header()["Content-Type"] = linesType
	rw.Header()["X-Accel-Buffering"] = noBuffering
	st := &rowStream{server: s, rw: rw, ctl: http.NewResponseController(rw.ResponseWriter), shape: shape}
	st.flushTimer = time.AfterFunc(time.Hour, st.flushPending)
	defer st.end()
	ctx, stop := context.WithCancel(r.Context())
	defer stop()
	defer afterDone(s.streams, func() {
		stop()
		s.writeUntil(st.ctl, time.Now().Add(time.Second)) // also ends a write that blocks
	})()
	err = rows.Stream(ctx, statement, st)
	if err != nil && r.Context().Err() == nil && s.streams.Err() != nil {
		err = fault.New(fault.Overloaded, "this node ends: ask another one").At(rows.Offset)
	}
	var f *fault.Error
	switch {
	case err == nil:
		return st.Flush()
	case !st.started:
		return err
	case !errors.As(err, &f) || f.Code == fault.Internal:
		s.log.Debug("rows ended", "request_id", rw.id, "cause", err) // usually because the client has gone
		panic(http.ErrAbortHandler)
	}
	st.mu.Lock()
	rw.out = append(appendError(rw.out, f, rw.id), '\n')
	st.mu.Unlock()
	return st.Flush()
}

// Head implements node.SQLSink.
func (st *rowStream) Head(columns, types []string) {
	st.names = quotedNames(columns)
	st.rw.out = append(st.shape.appendHead(append(st.rw.out[:0], '{'), columns, types), '}', '\n')
}

// Row implements node.SQLSink.
func (st *rowStream) Row(values []record.SQLValue) (full bool) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.started = true
	st.rw.out = append(st.shape.appendRow(st.rw.out, st.names, values), '\n')
	if !st.timerSet {
		st.timerSet = true
		st.flushTimer.Reset(rowFlushInterval)
	}
	return len(st.rw.out) >= pieceBytes || st.err != nil
}

// flushPending sends the rows that are waiting. The timer calls it.
func (st *rowStream) flushPending() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.timerSet = false
	if st.rw != nil {
		st.flush()
	}
}

// Flush implements node.SQLSink.
func (st *rowStream) Flush() error {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.flush()
	return st.err
}

// flush sends the buffered lines. If the client does not read for too long, the stream
// ends.
func (st *rowStream) flush() {
	if st.err != nil || len(st.rw.out) == 0 {
		return
	}
	if st.server.streams.Err() == nil {
		st.server.writeUntil(st.ctl, time.Now().Add(st.server.cfg.StreamWriteTimeout))
	}
	_, err := st.rw.Write(st.rw.out)
	st.rw.out = st.rw.out[:0]
	if err == nil {
		err = st.ctl.Flush()
	}
	st.err = err
}

// end releases the response.
func (st *rowStream) end() {
	st.flushTimer.Stop()
	st.mu.Lock()
	defer st.mu.Unlock()
	st.rw = nil
	st.server.writeUntil(st.ctl, time.Time{})
}
