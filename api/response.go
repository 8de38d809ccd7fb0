package api

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"log/slog"
	"net/http"
	"reflect"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/api/coding"
	"github.com/kissvdb/kissvdb/api/httpd"
	"github.com/kissvdb/kissvdb/api/wire"
)

// minCompressed is the minimum size of a response that is compressed.
const minCompressed = 1 << 10

const (
	// maxAutoLength is the size up to which net/http sets Content-Length itself.
	maxAutoLength = 2048
	// maxUncorked is the size up to which a body and its usual headers fit into one write of net/http.
	maxUncorked = 4096 - 512
	// chunkSize is the size of the chunks in which long responses are written.
	chunkSize = 64 << 10
	// maxPooled is the maximum size of a buffer that is kept for the next request.
	maxPooled = 256 << 10
)

// recycle returns b emptied, or nil if it is too large to keep.
func recycle(b []byte) []byte {
	if cap(b) > maxPooled {
		return nil
	}
	return b[:0]
}

// response writes the response to a request: it encodes and compresses the body, and
// records the status.
type response struct {
	http.ResponseWriter
	requestID string
	log       *slog.Logger
	// annotator, if not nil, adds headers just before the response starts.
	annotator annotator
	// meter is nil unless the request has a rate-limited token.
	meter *meter

	// status is zero until the header has been written.
	status int
	// streaming is true for streamed responses. Their duration depends on the client, so it is left out of
	// the metrics.
	streaming bool

	buf        bytes.Buffer
	coding     coding.Coding     // the compression that the client accepts
	compressor coding.Compressor // the active compressor, or nil if the body is not compressed

	budget   *budget.Budget
	transfer budget.Transfer
	request  *http.Request
	result   any // the result that replyChunked is sending
	// repeatable is true if the handler has no effect, so that it can drop its result and be called again.
	repeatable bool
	// needsTurn is true if the handler may be repeated only with its bearer's turn in access.LargeBodies.
	needsTurn bool
	// These are sizes in the memory budget: of the request's body, of the body together with the result, and of
	// the last write.
	bodyBytes, needed, buffered int64
	// pending is the memory of what a stream has yet to write. It is charged only while a write is blocked.
	pending int64
}

// annotator adds the headers that are known only when a response starts.
type annotator interface{ annotate(http.Header) }

// init prepares a new or reset response.
func (w *response) init(rw http.ResponseWriter, requestID string, accepted coding.Coding, log *slog.Logger) {
	w.ResponseWriter, w.requestID, w.coding, w.log = rw, requestID, accepted, log
}

// join makes the response to r, and the body of r, count against b.
func (w *response) join(b *budget.Budget, kind budget.Kind, r *http.Request) {
	w.budget, w.request = b, r
	w.transfer.Init(b, kind, w)
}

// reset clears everything but the buffer.
func (w *response) reset() {
	w.buf.Reset()
	*w = response{buf: *bytes.NewBuffer(recycle(w.buf.Bytes()))}
}

// WriteHeader implements http.ResponseWriter.
func (w *response) WriteHeader(status int) {
	w.start(status)
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *response) Write(b []byte) (int, error) {
	w.start(http.StatusOK)
	w.meter.sending(len(b))
	if len(b) > smallTransfer || w.streaming || w.compressor != nil || w.buffered > 0 {
		return w.writeWatched(b)
	}
	return w.ResponseWriter.Write(b)
}

// writeBody writes b, compressed if compression is on.
func (w *response) writeBody(b []byte) (int, error) {
	if w.compressor != nil {
		return w.compressor.Write(b)
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap returns the underlying ResponseWriter, for use by http.ResponseController.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// start records the status and adds the final headers. It does nothing if the header has already been
// written.
func (w *response) start(status int) {
	if w.status != 0 {
		return
	}
	w.status = status
	if status == http.StatusServiceUnavailable {
		w.Header()["Retry-After"] = []string{"1"}
	}
	if w.annotator != nil {
		w.annotator.annotate(w.Header())
	}
}

// setOffset sets the Kiss-Offset header, which tells the client the offset of the data that the response
// reflects.
func (w *response) setOffset(offset uint64) {
	w.Header()["Kiss-Offset"] = []string{strconv.FormatUint(offset, 10)}
}

func (w *response) setETag(revision uint64) {
	var buf [22]byte
	w.Header()["Etag"] = []string{string(append(strconv.AppendUint(append(buf[:0], '"'), revision, 10), '"'))}
}

// closeConn closes the connection after the response.
func (w *response) closeConn() { w.Header()["Connection"] = []string{"close"} }

// reply sends result as JSON with status 200, and with offset in the Kiss-Offset header.
func (w *response) reply(offset uint64, result any) error {
	w.setOffset(offset)
	return w.sendJSON(http.StatusOK, result)
}

// replyChunked is like reply, but writes a long result in chunks, so that large values are not held in
// memory twice.
func (w *response) replyChunked(offset uint64, result any) error {
	w.setOffset(offset)
	w.buf.Reset()
	w.result = result
	err := json.MarshalWrite(chunkWriter{w}, result, wire.EncodeOptions)
	w.result = nil
	if err != nil {
		return err
	}
	if w.status == 0 {
		w.send(http.StatusOK, jsonType, w.buf.Bytes())
		return nil
	}
	return w.end(w.buf.Bytes())
}

// chunkWriter buffers JSON, and starts the response when it has a full chunk.
type chunkWriter struct{ w *response }

// Write implements io.Writer.
func (c chunkWriter) Write(b []byte) (int, error) {
	w := c.w
	w.buf.Write(b)
	if w.buf.Len() < chunkSize {
		return len(b), nil
	}
	if w.status == 0 {
		// The encoder has a buffer of its own, about as large as w.buf.
		if err := w.reserve(footprint(reflect.ValueOf(w.result)) + 2*int64(w.buf.Cap())); err != nil {
			return 0, err
		}
		w.Header()["Content-Type"] = jsonType
		w.compress()
	}
	_, err := w.buf.WriteTo(w)
	return len(b), err
}

// sendJSON sends v as the whole body.
func (w *response) sendJSON(status int, v any) error {
	w.buf.Reset()
	if err := json.MarshalWrite(&w.buf, v, wire.EncodeOptions); err != nil {
		return err
	}
	if w.buf.Len() >= chunkSize {
		if err := w.reserve(int64(w.buf.Cap())); err != nil {
			return err
		}
	}
	w.send(status, jsonType, w.buf.Bytes())
	return nil
}

// send sends a whole body. Errors are only logged: they mean that the client has gone.
func (w *response) send(status int, contentType []string, body []byte) {
	header := w.Header()
	header["Content-Type"] = contentType
	if len(body) > minCompressed {
		w.compress()
	}
	end := w.end
	if len(body) > maxAutoLength && w.compressor == nil {
		header["Content-Length"] = []string{strconv.Itoa(len(body))}
		end = w.push
	}
	w.WriteHeader(status)
	if err := end(body); err != nil {
		w.log.Debug("cannot write the response", "request_id", w.requestID, "error", err)
	}
}

// compress turns on compression of the body if the client supports it. The caller must finish the body by
// calling w.end.
func (w *response) compress() {
	if w.mayCompress() {
		w.compressor = w.coding.Compress(w.ResponseWriter)
	}
}

// mayCompress reports whether the client accepts compression and the node has memory to spare for it. A compressor
// takes much more than most responses.
func (w *response) mayCompress() bool { return w.coding != coding.None && !w.transfer.UsedUp() }

// end writes the rest of the body and releases the compressor.
func (w *response) end(rest []byte) error {
	_, err := w.Write(rest)
	if w.compressor != nil {
		err = errors.Join(err, w.watched(func() error { return w.coding.Finish(w.compressor) }))
		w.compressor = nil
	}
	return err
}

// push writes b and calls flushNow, which together take as few packets as possible.
func (w *response) push(b []byte) error {
	if len(b) > maxUncorked {
		defer httpd.Cork(w.request)()
	}
	if _, err := w.Write(b); err != nil {
		return err
	}
	return w.flushNow()
}

// flush sends what has been written.
func (w *response) flush() error {
	if err := w.flushNow(); err != nil {
		return err
	}
	return w.meter.flushed()
}

// flushNow is like flush, but blocks only on the client, and never on the rate of its token.
func (w *response) flushNow() error {
	return w.watched(http.NewResponseController(w.ResponseWriter).Flush)
}

// setReadDeadline sets the read deadline of the connection, if there is one.
func (w *response) setReadDeadline(t time.Time) {
	err := http.NewResponseController(w.ResponseWriter).SetReadDeadline(t)
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		w.log.Debug("cannot set the read deadline", "error", err)
	}
}

// setWriteDeadline sets the write deadline of the connection, if there is one. It may be
// called concurrently with Write.
func (w *response) setWriteDeadline(t time.Time) {
	err := http.NewResponseController(w.ResponseWriter).SetWriteDeadline(t)
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		w.log.Debug("cannot set the write deadline", "error", err)
	}
}

// interrupt makes a blocked write fail soon. It may be called concurrently with Write.
func (w *response) interrupt() { w.setWriteDeadline(time.Now().Add(time.Second)) }

// These response bodies are shared by several routes.
type (
	okResult struct {
		OK bool `json:"ok"`
	}
	deleteResult struct {
		Deleted bool `json:"deleted"`
	}
	resultList[T any] struct {
		Results []T `json:"results"`
	}
	collectionList[T any] struct {
		Collections []T `json:"collections"`
	}
)
