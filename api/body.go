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

	"golang.org/x/sync/semaphore"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/coding"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// lingerBytes and lingerTime limit how much of a rejected request body is read and discarded, and for
	// how long. The body must be drained, because a client whose connection closes while it is writing
	// never sees the response.
	lingerBytes = 16 << 20
	lingerTime  = 2 * time.Second
	// largeBody is the size above which request bodies count against a shared memory quota. While the quota
	// is used up, such requests wait.
	largeBody = 1 << 20
)

// bodyLimits holds the size, time and memory limits for request bodies.
type bodyLimits struct {
	maxBytes int
	timeout  time.Duration
	quota    *semaphore.Weighted // the memory quota for large bodies, in bytes
}

func newBodyLimits(cfg *Config) *bodyLimits {
	quota := cfg.BodyMemory
	if quota <= 0 {
		// Use only a small share of the memory limit. A body is copied while its request is handled, so it
		// takes more memory than the quota counts.
		quota = max(min(debug.SetMemoryLimit(-1)/16, 256<<20), int64(cfg.MaxBodyBytes))
	}
	return &bodyLimits{maxBytes: cfg.MaxBodyBytes, timeout: cfg.RequestTimeout, quota: semaphore.NewWeighted(quota)}
}

// bodyReader reads the body of a request within the limits.
type bodyReader struct {
	limits *bodyLimits
	// w is used to set the read deadline and to close the connection.
	w   *response
	buf []byte
	// reserved is the number of bytes that this request holds of limits.quota.
	reserved int64
}

// expect sets the read deadline for the body, and rejects a Content-Length above the limit. Even routes
// that ignore the body need the deadline, because net/http reads the rest of any body before it reuses the
// connection.
func (b *bodyReader) expect(r *http.Request) error {
	if r.ContentLength == 0 {
		return nil
	}
	b.w.setReadDeadline(time.Now().Add(b.limits.timeout))
	if r.ContentLength > int64(b.limits.maxBytes) {
		return b.refuseTooLarge(r)
	}
	return nil
}

// discard reads the rest of a refused body, so that the client can receive the error.
func (b *bodyReader) discard(r *http.Request) {
	if r.ContentLength != 0 && r.Header.Get("Expect") == "" {
		b.w.setReadDeadline(time.Now().Add(lingerTime))
		if _, err := io.CopyN(io.Discard, r.Body, lingerBytes); err != nil && !errors.Is(err, io.EOF) {
			b.w.log.Debug("cannot discard the request body", "error", err)
		}
	}
}

func (b *bodyReader) refuseTooLarge(r *http.Request) error {
	b.discard(r)
	return fault.New(fault.PayloadTooLarge,
		"body too large: at most %d bytes are allowed (MAX_BODY_BYTES)", b.limits.maxBytes)
}

// readJSON is like read, but requires a JSON content type. It does not parse the body.
func (b *bodyReader) readJSON(r *http.Request) ([]byte, error) {
	if types := r.Header["Content-Type"]; len(types) != 1 || !isJSONType(types[0]) {
		return nil, fault.New(fault.UnsupportedMediaType, "content type must be application/json")
	}
	body, err := b.read(r)
	return wire.TrimBOM(body), err
}

// read returns the decompressed body. It is valid until the handler returns.
func (b *bodyReader) read(r *http.Request) ([]byte, error) {
	src, err := coding.Decompress(r)
	if err != nil {
		return nil, b.end(err)
	}
	defer src.Close()
	defer func() { b.w.meter.received(len(b.buf) - int(max(r.ContentLength, 0))) }()
	size := int(r.ContentLength)
	if src != r.Body {
		size = -1 // Content-Length is the compressed size, so the real size is unknown.
	}
	if size >= 0 && cap(b.buf) <= size {
		if err := b.reserve(r.Context(), size); err != nil {
			return nil, err
		}
		b.buf = make([]byte, 0, size+1) // The extra byte lets Read report EOF without growing the buffer.
	}
	for {
		if size < 0 && len(b.buf) > largeBody {
			if err := b.reserve(r.Context(), b.limits.maxBytes); err != nil {
				return nil, err
			}
		}
		if len(b.buf) == cap(b.buf) {
			b.buf = append(b.buf, 0)[:len(b.buf)]
		}
		n, err := src.Read(b.buf[len(b.buf):cap(b.buf)])
		b.buf = b.buf[:len(b.buf)+n]
		if len(b.buf) > b.limits.maxBytes {
			return nil, b.refuseTooLarge(r)
		}
		if err != nil {
			return b.buf, b.end(err)
		}
	}
}

// end converts the error from the last read of the body to an API error. For io.EOF, it clears the read
// deadline and returns nil. The deadline must be cleared because net/http keeps reading the connection after
// the body, and would mistake an expired deadline for a client disconnect.
func (b *bodyReader) end(err error) error {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return f
	}
	switch {
	case errors.Is(err, io.EOF):
		b.w.setReadDeadline(time.Time{})
		return nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		b.w.closeConn()
		return fault.New(fault.RequestTimeout, "the body did not arrive within %s", b.limits.timeout)
	}
	return fault.New(fault.InvalidArgument, "the body could not be read: %v", err)
}

// reserve waits until the quota has room for a body of n bytes.
func (b *bodyReader) reserve(ctx context.Context, n int) error {
	if n <= largeBody || b.reserved > 0 {
		return nil
	}
	wait := b.limits.timeout / 2
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if err := b.w.meter.enter(access.LargeBodies, wait); err != nil {
		b.w.closeConn() // The unread body makes the connection unusable.
		return err
	}
	if err := b.limits.quota.Acquire(ctx, int64(n)); err != nil {
		b.w.closeConn() // The unread body makes the connection unusable.
		return fault.New(fault.Overloaded,
			"no memory became available for this request within %s: other large requests are using it", wait)
	}
	b.reserved = int64(n)
	b.w.setReadDeadline(time.Now().Add(b.limits.timeout))
	return nil
}

// release returns the reserved bytes to the memory quota.
func (b *bodyReader) release() {
	if b.reserved > 0 {
		b.limits.quota.Release(b.reserved)
		b.reserved = 0
	}
}

// isJSONType accepts application/json and application/*+json with any parameters.
func isJSONType(contentType string) bool {
	if contentType == "application/json" {
		return true
	}
	media, _, err := mime.ParseMediaType(contentType)
	if err != nil {
		return false
	}
	return media == "application/json" || strings.HasPrefix(media, "application/") && strings.HasSuffix(media, "+json")
}
