package api

import (
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// lingerBytes and lingerTime limit how much of a body that is too large is still
	// read: a client whose connection closes while it is writing never sees the
	// response.
	lingerBytes = 16 << 20
	lingerTime  = 2 * time.Second
	// maxPooled is the maximum size of a buffer that is kept for the next request.
	maxPooled = 256 << 10
)

// expectBody sets the deadline for the body. It is called for all routes, because the
// server reads the rest of any body before it reuses the connection.
func (rw *response) expectBody(r *http.Request) error {
	if r.ContentLength == 0 {
		return nil
	}
	rw.setReadDeadline(time.Now().Add(rw.server.cfg.RequestTimeout))
	if r.ContentLength > int64(rw.server.cfg.MaxBodyBytes) {
		return rw.tooLarge(r)
	}
	return nil
}

// setReadDeadline sets the deadline of the connection. In tests, there may be none.
func (rw *response) setReadDeadline(t time.Time) {
	err := http.NewResponseController(rw.ResponseWriter).SetReadDeadline(t)
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		rw.server.log.Debug("read deadline", "error", err)
	}
}

// tooLarge reads more of the body, so that the client can receive the response.
func (rw *response) tooLarge(r *http.Request) error {
	if r.Header.Get("Expect") == "" {
		rw.setReadDeadline(time.Now().Add(lingerTime))
		if _, err := io.CopyN(io.Discard, r.Body, lingerBytes); err != nil && !errors.Is(err, io.EOF) {
			rw.server.log.Debug("discard body", "error", err)
		}
	}
	return fault.New(fault.PayloadTooLarge, "body too large: at most %d bytes are allowed (MAX_BODY_BYTES)", rw.server.cfg.MaxBodyBytes)
}

// readJSON reads the body and returns it as one valid JSON value without surrounding
// white space. The caller may change it. It is valid until the response is released.
func (rw *response) readJSON(r *http.Request) ([]byte, error) {
	if err := checkContentType(r.Header); err != nil {
		return nil, err
	}
	if err := rw.readBody(r); err != nil {
		return nil, err
	}
	body, err := parseJSON(skipMark(rw.in))
	if err != nil {
		return nil, err
	}
	return body, rw.checkMembers(body)
}

// readBody reads the body into rw.in.
func (rw *response) readBody(r *http.Request) error {
	from, err := decode(r)
	if err != nil {
		rw.in = rw.in[:0]
		return rw.bodyEnd(err)
	}
	defer from.Close()
	limit := rw.server.cfg.MaxBodyBytes
	n := int(r.ContentLength)
	if from != r.Body {
		n = -1 // the length is that of the compressed body
	}
	buf := rw.in[:0]
	if n >= 0 && cap(buf) <= n {
		if err := rw.reserveMemory(r, n); err != nil {
			return err
		}
		buf = make([]byte, 0, n+1) // one more byte, to detect the end without growing
	}
	for {
		if n < 0 && len(buf) > largeBody {
			if err := rw.reserveMemory(r, limit); err != nil {
				return err
			}
		}
		if len(buf) == cap(buf) {
			buf = append(buf, 0)[:len(buf)]
		}
		read, err := from.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+read]
		rw.in = buf
		if len(buf) > limit {
			return rw.tooLarge(r)
		}
		if err != nil {
			return rw.bodyEnd(err)
		}
	}
}

// bodyEnd removes the deadline after the body was read, because the server then uses
// the connection to notice that the client has gone.
func (rw *response) bodyEnd(err error) error {
	var f *fault.Error
	switch {
	case errors.As(err, &f):
		return f
	case errors.Is(err, io.EOF):
		rw.setReadDeadline(time.Time{})
		return nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		rw.Header()["Connection"] = []string{"close"}
		return fault.New(fault.RequestTimeout, "the body did not arrive within %s", rw.server.cfg.RequestTimeout)
	}
	return fault.New(fault.InvalidArgument, "the body could not be read: %v", err)
}

// checkContentType accepts application/json and application/*+json with any parameters.
func checkContentType(header http.Header) error {
	given := header["Content-Type"]
	if len(given) == 1 && (given[0] == "application/json" || isJSONType(given[0])) {
		return nil
	}
	return fault.New(fault.UnsupportedMediaType, "content type must be application/json")
}

func isJSONType(contentType string) bool {
	media, _, err := mime.ParseMediaType(contentType)
	if err != nil {
		return false
	}
	return media == "application/json" || strings.HasPrefix(media, "application/") && strings.HasSuffix(media, "+json")
}

// largeBody is the size from which request bodies share limited memory. If it is used
// up, requests wait.
const largeBody = 1 << 20

// reserveMemory waits until there is memory for a body of n bytes. It is released at
// the end of the request.
func (rw *response) reserveMemory(r *http.Request, n int) error {
	if n <= largeBody || rw.reserved > 0 {
		return nil
	}
	wait := rw.server.cfg.RequestTimeout / 2
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	if err := rw.server.bodies.Acquire(ctx, int64(n)); err != nil {
		rw.Header()["Connection"] = []string{"close"} // because the body was not read
		return fault.New(fault.Overloaded, "other large requests took all the memory that there is for them for %s", wait)
	}
	rw.reserved = int64(n)
	rw.setReadDeadline(time.Now().Add(rw.server.cfg.RequestTimeout))
	return nil
}

// bodyMemory returns how many bytes of large bodies may be processed at a time: a small
// share of the memory limit, because bodies are copied.
func (c *Config) bodyMemory() int64 {
	if c.BodyMemory > 0 {
		return c.BodyMemory
	}
	return max(min(debug.SetMemoryLimit(-1)/16, 256<<20), int64(c.MaxBodyBytes))
}
