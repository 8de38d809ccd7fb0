package api

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/api/httpd"
)

const (
	// smallTransfer is the size up to which the memory budget ignores a body or a response. Its connection takes
	// about as much.
	smallTransfer = 16 << 10
	// compressorBytes is the memory that the compression of a response takes.
	compressorBytes = 1 << 20
)

// errNoRoom is returned by a handler that has dropped its result, because the memory budget had no room for it.
var errNoRoom = errors.New("the memory budget has no room for the response")

// handle calls the handler of the route. The size of a result is known only after the work. So if the memory budget
// has no room for the result of a read, handle waits without the result, and calls the handler again.
func (r *request) handle(w *response) error {
	w.repeatable = r.route.servesData() && !r.route.writes()
	err := r.route.handler(w, r)
	if err == nil || !errors.Is(err, errNoRoom) {
		return err
	}
	w.forget()
	if w.meter != nil {
		w.meter.EndScan() // The wait must neither hold the token's slot nor count as its scan time.
	}
	if w.needsTurn {
		if err := w.meter.enter(access.LargeBodies, r.timeout); err != nil {
			return err
		}
	}
	if err := r.body.awaitMemory(r.Context(), w.needed, 0); err != nil {
		return err
	}
	if r.cancel != nil {
		r.cancel() // The request timeout starts anew.
		r.ctx, r.cancel = nil, nil
	}
	w.repeatable = false
	return r.route.handler(w, r)
}

// reserve charges the memory budget for a result of the given size that is about to be sent. It never waits. If there
// is no room and the handler can be called again, it returns errNoRoom, which the handler must return.
func (w *response) reserve(size int64) error {
	if size < chunkSize {
		return nil
	}
	// A huge result leaves a part of the budget to the other transfers, because its download may take long.
	w.needed = w.bodyBytes + min(size+w.compressorBytes(), w.transfer.Capacity()/4*3)
	if w.repeatable && !w.transfer.TryHold(w.needed, 0) {
		return errNoRoom
	}
	w.transfer.Take(w.needed)
	return nil
}

// compressorBytes returns the memory that a compressor for the response would take.
func (w *response) compressorBytes() int64 {
	if !w.mayCompress() {
		return 0
	}
	return compressorBytes
}

// forget drops what a handler has prepared for a response that has not started.
func (w *response) forget() {
	w.buf, w.streaming = bytes.Buffer{}, false
	delete(w.Header(), "Kiss-Offset")
	delete(w.Header(), "Etag")
}

// writeWatched writes b under the watch of the memory budget. It writes in chunks, so that the budget sees the
// progress of a slow client.
func (w *response) writeWatched(b []byte) (written int, err error) {
	w.buffered = smallTransfer + int64(cap(b)) + w.pending
	if w.compressor != nil {
		w.buffered += compressorBytes
	}
	for chunk := range slices.Chunk(b, chunkSize) {
		n, err := w.transfer.Send(w.buffered, func() (int, error) { return w.writeBody(chunk) })
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// keepPending charges the memory budget for size more bytes whenever a write is blocked, until done is called. A huge
// size leaves a part of the budget to the other transfers.
func (w *response) keepPending(size int64) (done func()) {
	w.pending = min(size, w.transfer.Capacity()/4)
	return func() { w.pending = 0 }
}

// watched calls finish, which sends the buffered part of the last write, under the watch of the memory budget.
func (w *response) watched(finish func() error) error {
	_, err := w.transfer.Send(w.buffered, func() (int, error) { return 0, finish() })
	return err
}

// Interrupt implements budget.Client. Over HTTP/2, it affects only the stream of this request.
func (w *response) Interrupt(d budget.Direction) {
	past := time.Unix(1, 0)
	if d == budget.Receiving {
		w.setReadDeadline(past)
		return
	}
	w.setWriteDeadline(past)
}

// Disconnect implements budget.Client. An HTTP/2 stream cannot be ended while its whole connection is stalled.
func (w *response) Disconnect() { httpd.Disconnect(w.request) }
