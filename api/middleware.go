package api

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kissvdb/kissvdb/node"
)

// response is a request and its response. Handlers receive it as their
// http.ResponseWriter. It is reused: nothing may keep it or its buffers after the
// handler has returned.
type response struct {
	http.ResponseWriter
	server   *Server
	route    *route      // nil = not found yet
	routing  chi.Context // how it was found, with the parameters of the path
	status   int         // 0 = the header is not written yet
	id       string      // the request id
	in       []byte      // request body
	reserved int64       // bytes of Server.bodies that it uses
	out      []byte      // response body

	vectors vectors // of the request body

	query    query
	queryErr error    // why the query is invalid
	strict   bool     // refuse unknown parameters and members
	ignored  []string // their names, if not strict

	conditional bool // a header has set the condition of the request

	bearer bearer // who sent the request

	accepts coding  // compression that the client supports
	encoder encoder // nil = not compressed

	idempotency *node.Idempotency // nil = the request has no Idempotency-Key

	streaming bool // the response is a stream, so its duration is not recorded
}

// ServeHTTP handles all requests. It is a single function instead of several
// middlewares, because those would cost as much time as a local read.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	start := time.Now()
	rw := s.pool.Get().(*response)
	rw.ResponseWriter, rw.status, rw.route, rw.idempotency, rw.streaming = w, 0, nil, nil, false
	rw.conditional = false
	rw.accepts = acceptedCoding(r.Header["Accept-Encoding"])
	rw.id = s.ids.next(r.Header["X-Request-Id"])
	defer s.finish(rw, r, start)

	header := w.Header()
	header["X-Request-Id"] = []string{rw.id}
	header["Kiss-Node"] = s.nodeID
	header["Cache-Control"] = noStore
	if id := s.cluster.get(s.node.ClusterID); id != nil {
		header["Kiss-Cluster"] = id
	}
	s.cors.apply(header, r)
	if r.Method == http.MethodOptions {
		s.cors.preflight(rw)
		return
	}
	err := s.admit(rw, r)
	if err == nil {
		err = s.dispatch(rw, r)
	}
	if err != nil {
		rw.fail(r, err)
	}
}

// admit decides whether a request reaches the router.
func (s *Server) admit(rw *response, r *http.Request) error {
	if err := s.admitConn(rw, r); err != nil {
		return err
	}
	if err := rw.expectBody(r); err != nil {
		return err
	}
	var err error
	if rw.bearer, err = s.auth.identify(r); err != nil {
		return err
	}
	if !cleanPath(r.URL.EscapedPath()) {
		return errNoRoute(r)
	}
	return nil
}

// finish ends every request: it responds if the handler has panicked, updates the
// metrics and releases the response.
func (s *Server) finish(rw *response, r *http.Request, start time.Time) {
	rw.encoder = nil // of an aborted response
	if rw.reserved > 0 {
		s.bodies.Release(rw.reserved)
		rw.reserved = 0
	}
	if cause := recover(); cause != nil {
		if err, ok := cause.(error); ok && errors.Is(err, http.ErrAbortHandler) {
			panic(cause)
		}
		s.log.Error("handler panicked", "request_id", rw.id, "panic", cause, "stack", string(debug.Stack()))
		rw.fail(r, fmt.Errorf("panic: %v", cause))
	}
	s.metrics.observe(rw, time.Since(start))
	rw.ResponseWriter, rw.route, rw.idempotency, rw.id, rw.bearer = nil, nil, nil, "", bearer{}
	if cap(rw.in) > maxPooled {
		rw.in = nil
	}
	if cap(rw.out) > maxPooled {
		rw.out = nil
	}
	rw.vectors.shrink()
	s.pool.Put(rw)
}

// deadline returns the context of a request, which ends after the request timeout.
func (s *Server) deadline(r *http.Request) (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.Context(), s.cfg.RequestTimeout)
}

// WriteHeader implements http.ResponseWriter.
func (rw *response) WriteHeader(status int) {
	rw.begin(status)
	rw.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (rw *response) Write(b []byte) (int, error) {
	rw.begin(http.StatusOK)
	return rw.ResponseWriter.Write(b)
}

// begin records the status before the header is written.
func (rw *response) begin(status int) {
	if rw.status != 0 {
		return
	}
	rw.status = status
	rw.markReplayed()
}

// Unwrap is for http.ResponseController.
func (rw *response) Unwrap() http.ResponseWriter { return rw.ResponseWriter }

// setOffset sets the header with the offset that the response reflects.
func (rw *response) setOffset(offset uint64) {
	rw.Header()["Kiss-Offset"] = []string{strconv.FormatUint(offset, 10)}
}

// Values of Content-Type. They are shared by all responses and must not be modified.
var (
	jsonType = []string{"application/json"}
	textType = []string{"text/plain; charset=utf-8"}
	yamlType = []string{"text/yaml; charset=utf-8"}
)

// smallBody is the size up to which net/http sets Content-Length itself.
const smallBody = 2048

// sendJSON sends rw.out.
func (rw *response) sendJSON(status int) { rw.send(status, jsonType, rw.out) }

// send sends body. It ignores errors, because the client may have gone.
func (rw *response) send(status int, contentType []string, body []byte) {
	header := rw.Header()
	header["Content-Type"] = contentType
	if len(body) > compressFrom {
		rw.compress()
	}
	if len(body) > smallBody && rw.encoder == nil {
		header["Content-Length"] = []string{strconv.Itoa(len(body))}
	}
	rw.WriteHeader(status)
	if err := errors.Join(rw.write(body), rw.endEncoding()); err != nil {
		rw.server.log.Debug("write response", "request_id", rw.id, "error", err)
	}
}

// pieceBytes is the size of the pieces in which long responses are written, so that
// many large values are not in memory twice.
const pieceBytes = 64 << 10

// writeLong writes rw.out if it has reached the size of a piece. finishJSON must
// follow.
func (rw *response) writeLong() error {
	if len(rw.out) < pieceBytes {
		return nil
	}
	if rw.status == 0 {
		rw.Header()["Content-Type"] = jsonType
		rw.compress()
	}
	err := rw.write(rw.out)
	rw.out = rw.out[:0]
	return err
}

// finishJSON writes the rest of rw.out.
func (rw *response) finishJSON() error {
	if rw.status == 0 {
		rw.sendJSON(http.StatusOK)
		return nil
	}
	return errors.Join(rw.write(rw.out), rw.endEncoding())
}

// headerCache keeps the value of a header that is unknown at first and then never
// changes.
type headerCache struct{ values atomic.Pointer[[]string] }

func (c *headerCache) get(find func() string) []string {
	if values := c.values.Load(); values != nil {
		return *values
	}
	text := find()
	if text == "" {
		return nil
	}
	values := []string{text}
	c.values.Store(&values)
	return values
}

// requestIDs creates request ids from a random prefix of this process and a counter.
type requestIDs struct {
	prefix string
	count  *atomic.Uint64
}

func newRequestIDs() requestIDs {
	var random [6]byte
	rand.Read(random[:]) // never fails
	return requestIDs{prefix: hex.EncodeToString(random[:]) + "-", count: new(atomic.Uint64)}
}

// next returns the client's request id if it is valid, or a new one.
func (ids *requestIDs) next(given []string) string {
	if len(given) == 1 && isValidID(given[0]) {
		return given[0]
	}
	var buf [32]byte
	return string(strconv.AppendUint(append(buf[:0], ids.prefix...), ids.count.Add(1), 36))
}

// isValidID reports whether a client's request id may be used in logs and headers.
func isValidID(id string) bool {
	if len(id) == 0 || len(id) > 128 {
		return false
	}
	for i := range len(id) {
		switch c := id[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '_', c == '.', c == ':':
		default:
			return false
		}
	}
	return true
}
