package api

import (
	"context"
	"io"
	"net/http"
	"time"
)

// streamPolicy governs streamed responses, which may outlast the request timeout. Each write has its own
// timeout instead, and all such responses end when the server drains.
type streamPolicy struct {
	draining     context.Context
	writeTimeout time.Duration
}

// suspendDeadline lifts the write deadline while a download is prepared, until resume is called. Over HTTP/2, an
// expired deadline resets the stream even if nothing is being written.
func (p streamPolicy) suspendDeadline(w *response) (resume func()) {
	w.setWriteDeadline(time.Time{})
	return func() { w.setWriteDeadline(time.Now().Add(p.writeTimeout)) }
}

// download streams a body of any length, which the write callback produces. After an error, the handler
// must abort the connection, so that the client notices that the body is incomplete.
func (p streamPolicy) download(w *response, r *request, contentType []string, write func(io.Writer) error) error {
	w.streaming = true
	w.Header()["Content-Type"] = contentType
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}
	w.setWriteDeadline(time.Time{})
	defer w.setWriteDeadline(time.Time{})
	defer afterDone(p.draining, w.interrupt)()
	return write(deadlineWriter{w, p})
}

// deadlineWriter gives each write a deadline. The time between two writes is not limited.
type deadlineWriter struct {
	w      *response
	policy streamPolicy
}

// Write implements io.Writer.
func (d deadlineWriter) Write(b []byte) (int, error) {
	d.w.setWriteDeadline(time.Now().Add(d.policy.writeTimeout))
	defer d.w.setWriteDeadline(time.Time{})
	// This check comes second, because the deadline may have replaced the short deadline of a draining server.
	if err := d.policy.draining.Err(); err != nil {
		return 0, err
	}
	return d.w.Write(b)
}

// afterDone is like context.AfterFunc, except that its stop function waits for a running f to return. f can
// therefore safely use the HTTP response, provided that the handler calls stop before it returns.
func afterDone(ctx context.Context, f func()) (stop func()) {
	done := make(chan struct{})
	prevent := context.AfterFunc(ctx, func() {
		defer close(done)
		f()
	})
	return func() {
		if !prevent() {
			<-done
		}
	}
}
