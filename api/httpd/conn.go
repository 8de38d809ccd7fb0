package httpd

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// listener is a net.Listener whose Accept returns connections of type *conn.
type listener struct {
	net.Listener
	limiter       *limiter
	errorResponse func(*fault.Error) []byte
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err // net/http retries if the process is out of file descriptors.
	}
	limitUnsent(raw)
	return &conn{Conn: raw, limiter: l.limiter, slot: l.limiter.acquire(raw), errorResponse: l.errorResponse}, nil
}

// conn is a connection that counts against the limiter's connection limit. It also ensures that all error
// responses use the API's JSON format.
//
// net/http sends a plain-text error if it cannot parse a request, for example because of an invalid
// percent-encoding or a header that is too long. Clients are promised one format for all errors, so Write
// replaces those responses.
type conn struct {
	net.Conn
	limiter       *limiter
	slot          *slot
	errorResponse func(*fault.Error) []byte
	// received is true once the first bytes have been read.
	received bool
	// inPreface is true from the first bytes of HTTP/2 until net/http has processed the preface.
	inPreface bool
}

// setState passes a change of the connection's state on to the limiter. net/http reports the preface of HTTP/2 like a
// request, after which the connection would count as idle and could be evicted before its first request.
func (c *conn) setState(state http.ConnState) {
	if c.inPreface {
		c.inPreface = state != http.StateIdle
		return
	}
	c.limiter.setState(c.slot, state)
}

// minRequestLen is how many bytes net/http waits for to detect the HTTP version.
const minRequestLen = len("GET / HTTP/1.1")

// Read implements net.Conn. It sends an error response in two cases in which net/http would stay silent:
// plain HTTP on a TLS port, and a first line that is too short to be a request.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.received {
		return n, err
	}
	c.received = n > 0
	c.inPreface = bytes.HasPrefix(b[:n], []byte("PRI * HTTP/2"))
	header, ok := errors.AsType[tls.RecordHeaderError](err)
	if ok && header.Conn != nil && isHTTP(header.RecordHeader[:]) {
		c.refuse(header.Conn, "this port speaks HTTPS only: use https://, and --tls-ca with kissvdb commands")
	}
	if n < minRequestLen && bytes.IndexByte(b[:n], '\n') >= 0 {
		c.refuse(c.Conn, "the request is malformed: it begins with %q", b[:n])
		return 0, io.EOF
	}
	return n, err
}

// isHTTP reports whether the header of an invalid TLS record is the start of an HTTP request.
func isHTTP(header []byte) bool {
	switch string(header) {
	case "GET /", "HEAD ", "POST ", "PUT /", "DELET", "OPTIO", "PATCH":
		return true
	}
	return false
}

// halfCloser is a connection whose directions can be closed separately.
type halfCloser interface{ CloseWrite() error }

// refuse writes an error response to raw, bypassing net/http.
func (c *conn) refuse(raw net.Conn, format string, args ...any) {
	_ = raw.SetDeadline(time.Now().Add(time.Second))
	if _, err := raw.Write(c.errorResponse(fault.New(fault.InvalidArgument, format, args...))); err != nil {
		return
	}
	if half, ok := raw.(halfCloser); ok && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, raw) // Drain the input: closing with unread data could discard the response.
	}
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	f := cannedError(b)
	if f == nil {
		return c.Conn.Write(b)
	}
	if _, err := c.Conn.Write(c.errorResponse(f)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// cannedHeaders are the headers of the error responses that net/http generates itself, each in a single
// Write. Responses from handlers never match, because they have a Date header.
var cannedHeaders = []byte("\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n")

// cannedError returns the equivalent API error if b is an error response that net/http has generated
// itself. Otherwise it returns nil.
func cannedError(b []byte) *fault.Error {
	line, rest, ok := bytes.Cut(b[:min(len(b), 512)], []byte("\r\n"))
	status, isResponse := bytes.CutPrefix(line, []byte("HTTP/1.1 "))
	if !ok || !isResponse || len(status) < 4 || status[0] < '4' {
		return nil
	}
	if !bytes.HasPrefix(rest, cannedHeaders[2:]) && string(status[:3]) != "417" {
		return nil
	}
	if string(status[:3]) == "431" {
		return fault.New(fault.PayloadTooLarge, "the request's header is too large")
	}
	return fault.New(fault.InvalidArgument, "the request is malformed: %s", status)
}

// CloseWrite lets net/http close one direction and keep reading.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(halfCloser); ok {
		return half.CloseWrite()
	}
	return c.Conn.Close()
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.limiter.release(c.slot)
	return c.Conn.Close()
}
