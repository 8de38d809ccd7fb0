package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
)

// This file has the rules by which both event streams and live queries begin and end.

// countStream counts r as an open stream of its token until closed is called.
func (h *streamHandler) countStream(w *response, r *request) (closed func(), err error) {
	token := r.bearer.token
	closed, ok := h.limiter.OpenStream(token)
	if !ok {
		cause := fmt.Sprintf("the token has reached its limit of %d open streams on this node (rate.streams)",
			token.Rate.Streams)
		if token.IsVisitor() {
			cause = fmt.Sprintf("this address has reached the limit of %d live queries on this node in PUBLIC_RATE (rate.streams)",
				token.Rate.Streams)
		}
		return nil, errRateLimited(w.Header(), h.refused, 0, cause)
	}
	return closed, nil
}

// checkServing returns an error if this node cannot serve streams, although another node might.
func (h *streamHandler) checkServing() error {
	if member := h.membership(); member.Err() != nil {
		return context.Cause(member) // A removed node gets no events, so the stream would wait forever.
	}
	return h.withheld()
}

func (h *streamHandler) newEventWriter(w *response, r *request) *eventWriter {
	out := &eventWriter{w: w, policy: h.policy, keepalive: h.keepalive}
	out.pacer = &streamPacer{limiter: h.limiter, token: r.bearer.token, pause: out.pause}
	return out
}

// respond prepares a response of server-sent events, and calls send to write the header and the events. The context of
// send ends when the client disconnects, the token expires, or the node stops, halts or is removed. The response ends
// normally if send returns nil or the token has expired, and breaks off otherwise.
func (h *streamHandler) respond(r *request, out *eventWriter, send func(context.Context) error) error {
	w := out.w
	w.streaming = true
	w.buf, r.body.buf, r.vectors = bytes.Buffer{}, nil, vectors{} // Free the buffers that a stream does not use.
	w.setReadDeadline(time.Time{})
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	w.meter.release()
	// From here on, the stream's pacer enforces the token's rate limits, so detach the meter that does this
	// for ordinary requests.
	out.ctx, w.meter = ctx, nil
	stop := func() {
		cancel()
		w.interrupt()
	}
	authorized, release := r.bearer.token.WhileValid()
	defer release()
	defer afterDone(h.policy.draining, stop)()
	defer afterDone(h.membership(), stop)()
	defer afterDone(h.halted, stop)()
	defer afterDone(authorized, stop)()

	header := w.Header()
	header["Content-Type"] = eventStreamType
	header["Cache-Control"] = noCache
	header["X-Accel-Buffering"] = noBuffering
	err := send(ctx)
	if err == nil || errors.Is(err, event.ErrCorrupt) {
		return err
	}
	w.log.Debug("stream ended", "request_id", w.requestID, "cause", err)
	switch {
	case r.Context().Err() != nil: // The client has disconnected.
	case authorized.Err() != nil:
		out.expire()
	default:
		out.abort()
	}
	return nil
}
