package api

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/api/coding"
	"github.com/kissvdb/kissvdb/api/httpd"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// lingerBytes and lingerTime limit how much of a rejected request body is read and discarded, and for
	// how long. The body must be drained, because a client whose connection closes while it is writing
	// never sees the response.
	lingerBytes = 16 << 20
	lingerTime  = 2 * time.Second
	// largeBody is the size above which a rate-limited token may send only one body at a time. A slow body holds
	// its memory for long, so the token could otherwise occupy the whole budget.
	largeBody = 1 << 20
	// bodyCopies is how many times a body is in memory while its request is handled: as text, as decoded values,
	// as a record and as an entry of the log.
	bodyCopies = 4
	// bodyGrowth is the factor by which the buffer of a body grows. A client thus has to send a good part of the
	// memory that it holds.
	bodyGrowth = 4
	// assumedBody is the size for which a body of unknown size reserves memory at first.
	assumedBody = 5 * chunkSize
	// A client that gives up while its request waits goes unnoticed until the body has been read. net/http then
	// gets leaveNotice to find the connection closed, before any work is spent on the body.
	leaveNotice = time.Millisecond
	// briefWait is how long a request may wait for a slot of its token if its unread data has no room.
	briefWait = 100 * time.Millisecond
)

// bodyLimits holds the size and time limits for request bodies.
type bodyLimits struct {
	maxBytes int
	setting  string // names the origin of maxBytes in errors
	timeout  time.Duration
}

func newBodyLimits(cfg *Config) *bodyLimits {
	return &bodyLimits{maxBytes: cfg.MaxBodyBytes, setting: "MAX_BODY_BYTES", timeout: cfg.RequestTimeout}
}

// bodyReader reads the body of a request within the limits.
type bodyReader struct {
	limits *bodyLimits
	// w is used to set the deadlines, to close the connection and to charge the memory budget.
	w   *response
	buf []byte
	// writesSQL is the function of the route option writesSQLIf, or nil.
	writesSQL func(start []byte) bool
	// arrived is true once the client has sent the whole body, and complete once buf holds its content.
	arrived, complete bool
	// large is true if the request has its turn in access.LargeBodies.
	large bool
	// waited is true if the request has waited for memory.
	waited bool
	// isUpload is true if the timeout applies to each part of the body, instead of the whole body.
	isUpload bool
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
	// A client that expects "100 Continue" sends nothing until the body is first read.
	if r.ContentLength != 0 && (len(b.buf) > 0 || r.Header.Get("Expect") == "") {
		b.w.setReadDeadline(time.Now().Add(lingerTime))
		if _, err := io.CopyN(io.Discard, r.Body, lingerBytes); err != nil && !errors.Is(err, io.EOF) {
			b.w.log.Debug("cannot discard the request body", "error", err)
		}
	}
}

func (b *bodyReader) refuseTooLarge(r *http.Request) error {
	b.discard(r)
	return b.errTooLarge()
}

func (b *bodyReader) errTooLarge() error {
	return fault.New(fault.PayloadTooLarge,
		"body too large: at most %d bytes are allowed (%s)", b.limits.maxBytes, b.limits.setting)
}

// readJSON is like read, but requires a JSON content type. It does not parse the body.
func (b *bodyReader) readJSON(r *http.Request) ([]byte, error) {
	if types := r.Header["Content-Type"]; len(types) != 1 || !isJSONType(types[0]) {
		return nil, fault.New(fault.UnsupportedMediaType, "content type must be application/json")
	}
	body, err := b.read(r)
	return wire.TrimBOM(body), err
}

// read returns the decompressed body. It is valid until the handler returns. Further calls return the same body.
func (b *bodyReader) read(r *http.Request) ([]byte, error) {
	if b.complete {
		return b.buf, nil
	}
	compression, err := coding.Declared(r.Header)
	if err != nil {
		return nil, err
	}
	defer func() { b.w.meter.received(len(b.buf) - int(max(r.ContentLength, 0))) }()
	if err := b.receive(r); err != nil {
		return nil, err
	}
	b.arrived = true
	if b.waited && !task.Sleep(r.Context(), leaveNotice) {
		return nil, fault.New(fault.Overloaded, "the request was canceled while it waited for memory")
	}
	if compression != coding.None {
		if err := b.decompress(r, compression); err != nil {
			return nil, err
		}
	}
	if err := b.correctKind(r, b.buf); err != nil {
		return nil, err
	}
	err = b.reserveCopies(r, len(b.buf))
	b.complete = err == nil
	return b.buf, err
}

// forget frees a large body once the handler has decoded it. Only its start remains, which decides where the request
// waits for memory. The body must not be read again.
func (b *bodyReader) forget() {
	if len(b.buf) > largeBody {
		b.buf = bytes.Clone(b.buf[:smallTransfer])
	}
}

// correctKind makes the request an SQL write in the memory budget if the given start of its content shows that it is one.
func (b *bodyReader) correctKind(r *http.Request, start []byte) error {
	transfer := &b.w.transfer
	if b.writesSQL == nil || len(start) <= smallTransfer || transfer.Kind() == budget.SQLWrites || !b.writesSQL(start) {
		return nil
	}
	if transfer.SetKind(budget.SQLWrites) {
		return nil
	}
	transfer.Urgent = continuesTransaction(r, start)
	ctx, cancel := context.WithTimeout(r.Context(), b.limits.timeout)
	defer cancel()
	return transfer.MoveToSQL(ctx, int64(cap(b.buf)))
}

// receive reads the body into b.buf. The first bytes need no memory from the budget, so a client that announces a
// body and sends next to nothing delays nobody.
func (b *bodyReader) receive(r *http.Request) error {
	for {
		if len(b.buf) == cap(b.buf) || len(b.buf) > smallTransfer && b.w.transfer.Held() == 0 {
			if err := b.grow(r); err != nil {
				b.w.transfer.Release()
				b.buf = bytes.Clone(b.buf[:1]) // Free the buffer, but remember that the body has begun.
				b.discard(r)
				return err
			}
		}
		n, err := b.readPart(r)
		b.buf = b.buf[:len(b.buf)+n]
		switch {
		case len(b.buf) > b.limits.maxBytes:
			return b.refuseTooLarge(r)
		case b.w.transfer.Ended() && r.ProtoMajor == 1:
			b.w.closeConn()
			return err
		case err != nil:
			return b.end(err)
		}
	}
}

// readPart reads into the free part of b.buf.
func (b *bodyReader) readPart(r *http.Request) (int, error) {
	if b.isUpload {
		b.w.setReadDeadline(time.Now().Add(b.limits.timeout))
		b.w.setWriteDeadline(time.Now().Add(requestPhases * b.limits.timeout))
	}
	if len(b.buf) <= smallTransfer {
		return r.Body.Read(b.buf[len(b.buf):min(cap(b.buf), smallTransfer+1)])
	}
	// The reader of a chunked body returns only when the buffer is full or a chunk ends. Short reads let the budget
	// see the progress of a slow client.
	part := b.buf[len(b.buf):min(cap(b.buf), len(b.buf)+chunkSize)]
	if r.ContentLength < 0 {
		part = part[:min(len(part), smallTransfer)]
	}
	return b.w.transfer.Receive(func() (int, error) { return r.Body.Read(part) })
}

// grow makes room in b.buf for the next part of the body.
func (b *bodyReader) grow(r *http.Request) error {
	size, expected := int(r.ContentLength), int(r.ContentLength)
	if size < 0 {
		size, expected = b.limits.maxBytes, assumedBody
	}
	next := min(size, smallTransfer)
	if b.w.transfer.Held() == 0 {
		if err := b.correctKind(r, b.buf); err != nil {
			return err
		}
	}
	if len(b.buf) > smallTransfer {
		if next = len(b.buf) * bodyGrowth; 2*next > size {
			next = size
		}
		if err := b.reserve(r, max(len(b.buf), int(r.ContentLength)), next, expected*bodyCopies); err != nil {
			return err
		}
	}
	if cap(b.buf) <= next {
		// The extra byte lets Read report EOF without growing the buffer.
		b.buf = append(make([]byte, 0, next+1), b.buf...)
	}
	return nil
}

// decompress replaces b.buf with its content. It measures a large body first, so that the request holds no decoder
// while it waits for memory.
func (b *bodyReader) decompress(r *http.Request, c coding.Coding) error {
	var content bytes.Buffer
	size, err := c.Decompress(&content, b.buf, smallTransfer+1)
	if size > smallTransfer {
		size, err = c.Decompress(io.Discard, b.buf, int64(b.limits.maxBytes)+1)
	}
	if size > int64(b.limits.maxBytes) {
		b.w.meter.received(int(size) - len(b.buf))
		return b.errTooLarge()
	}
	if err == nil && size > smallTransfer {
		if err := b.correctKind(r, content.Bytes()); err != nil {
			return err
		}
		if err := b.reserveCopies(r, int(size)); err != nil {
			return err
		}
		content.Reset()
		content.Grow(int(size) + bytes.MinRead)
		_, err = c.Decompress(&content, b.buf, size)
	}
	if err != nil {
		return fault.New(fault.InvalidArgument, "the body could not be read: %v", err)
	}
	b.buf = content.Bytes()
	return nil
}

// reserveCopies obtains the memory for handling a body of the given size, which has arrived.
func (b *bodyReader) reserveCopies(r *http.Request, size int) error {
	if size <= smallTransfer {
		return nil
	}
	if err := b.reserve(r, size, size*bodyCopies, 0); err != nil {
		return err
	}
	b.w.setReadDeadline(time.Time{})
	b.w.bodyBytes = int64(size * bodyCopies)
	b.w.transfer.Take(b.w.bodyBytes) // Return what was reserved for a longer body.
	if b.w.transfer.Urgent {
		b.w.transfer.Yield() // The request may have to wait for the write lock, whose holder may need the overdraft.
	}
	return nil
}

// reserve waits until the request may hold n bytes, for a body of at least the given size. See budget.Transfer.Hold
// for expected.
func (b *bodyReader) reserve(r *http.Request, size, n, expected int) error {
	if err := b.awaitLargeTurn(r, size); err != nil {
		return err
	}
	if b.w.transfer.TryHold(int64(n), int64(expected)) {
		return nil
	}
	b.waited = true
	b.w.transfer.Urgent = continuesTransaction(r, b.buf)
	release, err := b.holdUnread(r)
	if err != nil {
		return err
	}
	defer release()
	b.w.setReadDeadline(time.Time{})
	if err := b.awaitMemory(r.Context(), int64(n), int64(expected)); err != nil {
		return err
	}
	b.w.setReadDeadline(time.Now().Add(b.limits.timeout))
	return nil
}

// awaitLargeTurn waits until a rate-limited token may send a body of the given size.
func (b *bodyReader) awaitLargeTurn(r *http.Request, size int) error {
	if size <= largeBody || b.large || b.w.meter == nil {
		return nil
	}
	b.w.transfer.Yield()
	if b.isUpload {
		b.w.setReadDeadline(time.Time{}) // The wait may take as long as the timeout.
	}
	if err := b.awaitSlot(r, b.w.meter, access.LargeBodies); err != nil {
		return err
	}
	b.large = true
	b.w.setReadDeadline(time.Now().Add(b.limits.timeout))
	return nil
}

// holdUnread charges the memory budget for the data that can arrive while the body is not read, until release is called.
// It fails if that data has no room, unless the waiting uploads may depend on this request.
func (b *bodyReader) holdUnread(r *http.Request) (release func(), err error) {
	unread := httpd.Window(r)
	if r.ContentLength >= 0 {
		unread = min(unread, r.ContentLength-int64(len(b.buf)))
	}
	if b.arrived || b.w.transfer.Urgent || unread <= smallTransfer {
		return func() {}, nil
	}
	return b.w.budget.HoldUnread(unread)
}

// awaitSlot waits for a slot in a pool of the request's token, while the body is not read.
func (b *bodyReader) awaitSlot(r *http.Request, m *meter, pool access.Pool) error {
	release, err := b.holdUnread(r)
	if err != nil {
		return m.enter(pool, briefWait)
	}
	defer release()
	return m.enter(pool, cmp.Or(m.patience, b.limits.timeout/2))
}

// awaitMemory waits until the request may hold n bytes. The wait does not count against the time for the response.
func (b *bodyReader) awaitMemory(ctx context.Context, n, expected int64) error {
	b.w.setWriteDeadline(time.Time{})
	err := b.w.transfer.Hold(ctx, n, expected, b.limits.timeout)
	b.w.setWriteDeadline(time.Now().Add(requestPhases * b.limits.timeout))
	return err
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
		if b.isUpload {
			return fault.New(fault.RequestTimeout, "the upload has made no progress for %s", b.limits.timeout)
		}
		return fault.New(fault.RequestTimeout, "the body did not arrive within %s", b.limits.timeout)
	}
	return fault.New(fault.InvalidArgument, "the body could not be read: %v", err)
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
