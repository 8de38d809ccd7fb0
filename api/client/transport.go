package client

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
)

// maxInlineBody is the size up to which a request body fits into a socket's buffers. A larger body must be
// sent concurrently with reading the response, because a node may refuse it early.
const maxInlineBody = 32 << 10

// A transport runs small plain-HTTP requests inline, on the caller's goroutine, and passes all other
// requests to an http.Transport. Running inline is faster: http.Transport hands each request to two other
// goroutines, and on a fast network these handoffs take a third of the request's time.
type transport struct {
	general *http.Transport

	mu   sync.Mutex
	idle map[string][]*inlineConn // the idle connections for each address, most recently used last
}

func newTransport(config *tls.Config) *transport {
	dialer := &net.Dialer{Timeout: dialTimeout, KeepAlive: 15 * time.Second}
	return &transport{idle: map[string][]*inlineConn{}, general: &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         dialer.DialContext,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: dialTimeout,
		MaxIdleConnsPerHost: maxIdleConns,
		IdleConnTimeout:     idleConnTimeout,
		DisableCompression:  true, // Networks are usually fast, and compression costs the nodes CPU time.
	}}
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if !t.runsInline(req) {
		return t.general.RoundTrip(req)
	}
	ctx := req.Context()
	c, err := t.connect(ctx, req.URL.Host)
	if err != nil {
		return nil, err
	}
	body := &inlineBody{ctx: ctx, conn: c, unwatch: context.AfterFunc(ctx, c.close)}
	res, err := c.exchange(req)
	if err != nil {
		body.end(false)
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	body.Reader, res.Body = res.Body, body
	if !res.Close {
		body.reuse = t.release
	}
	return res, nil
}

func (t *transport) runsInline(req *http.Request) bool {
	short := req.Body == nil || req.ContentLength > 0 && req.ContentLength <= maxInlineBody
	if !canProbe || !short || req.URL.Scheme != "http" || req.URL.Port() == "" || req.Context().Err() != nil {
		return false
	}
	for _, values := range req.Header {
		if slices.ContainsFunc(values, func(v string) bool { return strings.ContainsFunc(v, unicode.IsControl) }) {
			return false // Let http.Transport reject the invalid header.
		}
	}
	proxy, err := t.general.Proxy(req)
	return proxy == nil && err == nil
}

// connect returns an idle connection to an address, or a new one.
func (t *transport) connect(ctx context.Context, address string) (*inlineConn, error) {
	for c := t.take(address); c != nil; c = t.take(address) {
		if !c.expired() && isQuiet(c.socket) {
			return c, nil
		}
		c.close()
	}
	socket, err := t.general.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &inlineConn{address: address, socket: socket, r: bufio.NewReader(socket), w: bufio.NewWriter(socket)}, nil
}

// take removes and returns the most recently used idle connection to address, or nil if there is none.
func (t *transport) take(address string) (c *inlineConn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if idle := t.idle[address]; len(idle) > 0 {
		c, t.idle[address] = idle[len(idle)-1], idle[:len(idle)-1]
	}
	return c
}

// release returns c to the idle pool. It evicts the oldest idle connection if that has expired or the pool
// is full.
func (t *transport) release(c *inlineConn) {
	c.used = time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	idle := t.idle[c.address]
	if len(idle) == maxIdleConns || len(idle) > 0 && idle[0].expired() {
		idle[0].close()
		idle = slices.Delete(idle, 0, 1)
	}
	t.idle[c.address] = append(idle, c)
}

// CloseIdleConnections closes the idle connections of t and of the http.Transport that t wraps. It is called by
// http.Client.CloseIdleConnections.
func (t *transport) CloseIdleConnections() {
	t.general.CloseIdleConnections()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, idle := range t.idle {
		for _, c := range idle {
			c.close()
		}
	}
	clear(t.idle)
}

// An inlineConn is a connection whose requests run on the caller's goroutine. Unlike with http.Transport,
// no background goroutine reads it while it is idle.
type inlineConn struct {
	address string
	socket  net.Conn
	r       *bufio.Reader
	w       *bufio.Writer
	used    time.Time
}

func (c *inlineConn) close()        { _ = c.socket.Close() }
func (c *inlineConn) expired() bool { return time.Since(c.used) > idleConnTimeout }

// exchange sends req and reads the response headers, skipping informational (1xx) responses.
func (c *inlineConn) exchange(req *http.Request) (*http.Response, error) {
	if err := cmp.Or(req.Write(c.w), c.w.Flush()); err != nil {
		return nil, err
	}
	for {
		res, err := http.ReadResponse(c.r, req)
		if err != nil || res.StatusCode >= http.StatusOK {
			return res, err
		}
	}
}

// An inlineBody is the body of a response on an inlineConn. Close may be called during Read.
type inlineBody struct {
	io.Reader
	ctx  context.Context
	conn *inlineConn
	// unwatch stops ctx from closing the connection. It returns false if that has already happened.
	unwatch func() bool
	// reuse returns the connection to the pool. It is nil if the node will close the connection.
	reuse func(*inlineConn)
	once  sync.Once
}

// Read implements io.Reader.
func (b *inlineBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if errors.Is(err, io.EOF) {
		b.end(true)
	} else if err != nil {
		err = cmp.Or(context.Cause(b.ctx), err)
	}
	return n, err
}

// Close implements io.Closer.
func (b *inlineBody) Close() error {
	b.end(false)
	return nil
}

// end returns the connection to the pool or closes it. Only the first call has an effect. complete says
// whether the whole response was read.
func (b *inlineBody) end(complete bool) {
	b.once.Do(func() {
		if b.unwatch() && complete && b.reuse != nil && b.conn.r.Buffered() == 0 {
			b.reuse(b.conn)
		} else {
			b.conn.close()
		}
	})
}
