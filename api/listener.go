package api

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	headerTimeout = 10 * time.Second // time to receive the header of a request
	idleTimeout   = 2 * time.Minute  // between two requests on a connection
	// headerRoom is the size limit of a header besides an encoded key.
	headerRoom = 64 << 10
)

// newHTTPServer returns a server that limits the time and size of requests. The write
// timeout includes the time to receive the body, to respond, and the same time again
// for the client to read. Streams set their own deadlines.
//
// HTTP/2 starts with its own preface, whether or not TLS has negotiated it, because
// net/http does not recognize the TLS connection inside a conn.
func (s *Server) newHTTPServer() *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Protocols:         protocols,
		Handler:           s,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		WriteTimeout:      3 * s.cfg.RequestTimeout,
		MaxHeaderBytes:    headerRoom + 3*s.cfg.MaxKeyLen,
		ConnState:         s.conns.changed,
		ConnContext:       withConn,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
}

// Serve handles the connections of l until Shutdown, and then returns nil. It closes l.
// If there is TLS, l provides it.
func (s *Server) Serve(l net.Listener) error {
	err := s.httpd.Serve(&listener{Listener: l, server: s})
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// Shutdown ends the streams and waits for running requests. When ctx ends, it closes
// the remaining connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.Drain()
	if err := s.httpd.Shutdown(ctx); err != nil {
		return errors.Join(fmt.Errorf("requests were cut: %w", err), s.httpd.Close())
	}
	return nil
}

// listener returns connections on which all errors are JSON.
//
// net/http itself responds to requests that it cannot parse, such as an invalid
// percent-encoding or a header that is too long, with plain text. But clients are
// promised the same format for all errors, so this text is replaced when it is written
// to the connection.
type listener struct {
	net.Listener
	server *Server
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err // net/http retries if no more files can be opened
	}
	c := &conn{Conn: raw, server: l.server, reader: hangupReader{conn: raw}}
	l.server.conns.add(c)
	return c, nil
}

// conn is a connection of a listener.
type conn struct {
	net.Conn
	server *Server
	state  connState
	reader hangupReader
	begun  bool // data has arrived
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.server.conns.closed(c)
	return c.Conn.Close()
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.reader.Read(b)
	if err != nil {
		c.explainTLS(err)
	}
	if !c.begun && n > 0 {
		c.begun = true
		if n < shortestRequest && bytes.IndexByte(b[:n], '\n') >= 0 {
			c.refuse(c.Conn, "the request is malformed: it begins with %q", b[:n])
			return 0, io.EOF
		}
	}
	return n, err
}

// explainTLS answers a client that has sent HTTP without TLS.
func (c *conn) explainTLS(err error) {
	var noTLS tls.RecordHeaderError
	if errors.As(err, &noTLS) && noTLS.Conn != nil && isHTTP(noTLS.RecordHeader[:]) {
		c.refuse(noTLS.Conn, "this port speaks HTTPS only: use https://, and --tls-ca with the verbs of kissvdb")
	}
}

// shortestRequest is how many bytes net/http reads to detect the HTTP version.
const shortestRequest = len("GET / HTTP/1.1")

// isHTTP reports whether data that is not a TLS record is the start of an HTTP request.
func isHTTP(head []byte) bool {
	for _, method := range []string{"GET /", "HEAD ", "POST ", "PUT /", "DELET", "OPTIO", "PATCH"} {
		if string(head) == method {
			return true
		}
	}
	return false
}

// refuse sends an error on raw, without net/http, if there will be no request.
func (c *conn) refuse(raw net.Conn, format string, args ...any) {
	_ = raw.SetDeadline(time.Now().Add(time.Second))
	if _, err := raw.Write(c.server.rawError(fault.New(fault.InvalidArgument, format, args...))); err != nil {
		return
	}
	if half, ok := raw.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, raw) // closing with unread data could discard the response
	}
}

// cannedHeaders follow the status line of the responses of net/http itself, each
// written in one call. Our responses have a Date, and so never match.
var cannedHeaders = []byte("\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n")

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	f := cannedError(b)
	if f == nil {
		return c.Conn.Write(b)
	}
	if _, err := c.Conn.Write(c.server.rawError(f)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// CloseWrite lets net/http close one direction and still read.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Conn.Close()
}

// cannedError returns the fault for a response of net/http itself; nil if b is
// something else.
func cannedError(b []byte) *fault.Error {
	line, rest, ok := bytes.Cut(b[:min(len(b), 512)], []byte("\r\n"))
	status, isHTTP := bytes.CutPrefix(line, []byte("HTTP/1.1 "))
	if !ok || !isHTTP || len(status) < 4 || status[0] < '4' {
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

// rawError returns a complete response for an error without a request.
func (s *Server) rawError(f *fault.Error) []byte {
	id := s.ids.next(nil)
	body := appendError(nil, f, id)
	status := statusOf(f.Code)
	var b bytes.Buffer
	fmt.Fprintf(&b, "HTTP/1.1 %d %s\r\n", status, http.StatusText(status))
	fmt.Fprintf(&b, "Content-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n", len(body))
	fmt.Fprintf(&b, "Date: %s\r\nX-Request-Id: %s\r\nKiss-Node: %s\r\n", time.Now().UTC().Format(http.TimeFormat), id, s.nodeID[0])
	if id := s.cluster.get(s.node.ClusterID); id != nil {
		fmt.Fprintf(&b, "Kiss-Cluster: %s\r\n", id[0])
	}
	if s.cors.origins == nil {
		b.WriteString("Access-Control-Allow-Origin: *\r\n")
	}
	b.WriteString("\r\n")
	b.Write(body)
	return b.Bytes()
}
