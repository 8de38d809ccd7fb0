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

// maxInlineBody is the size up to which a body fits into the buffers of a socket. A larger one must be sent
// while the response is read, because a node may refuse it early.
const maxInlineBody = 32 << 10

// A transport makes short requests without TLS on the goroutine of their caller. http.Transport, which gets
// all others, passes each to two goroutines: on a fast network, that is a third of its time.
type transport struct {
	general *http.Transport

	mu   sync.Mutex
	idle map[string][]*inlineConn // by address; most recently used last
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
		DisableCompression:  true, // networks are usually fast, and compression costs the nodes CPU time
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
			return false // it must be refused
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

// take removes the most recently used idle connection to an address; nil = there is none.
func (t *transport) take(address string) (c *inlineConn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if idle := t.idle[address]; len(idle) > 0 {
		c, t.idle[address] = idle[len(idle)-1], idle[:len(idle)-1]
	}
	return c
}

// release keeps a connection for another request, in the place of the oldest if that is of no use.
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

// CloseIdleConnections is called by that of http.Client.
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

// An inlineConn is a connection that no goroutine reads while it is idle.
type inlineConn struct {
	address string
	socket  net.Conn
	r       *bufio.Reader
	w       *bufio.Writer
	used    time.Time
}

func (c *inlineConn) close()        { _ = c.socket.Close() }
func (c *inlineConn) expired() bool { return time.Since(c.used) > idleConnTimeout }

// exchange sends a request, and reads the head of its final response.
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
	ctx     context.Context
	conn    *inlineConn
	unwatch func() bool       // reports whether ctx has left the connection open
	reuse   func(*inlineConn) // nil = the node will close it
	once    sync.Once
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

// end gives up the connection, once. complete is set if the whole response was read.
func (b *inlineBody) end(complete bool) {
	b.once.Do(func() {
		if b.unwatch() && complete && b.reuse != nil && b.conn.r.Buffered() == 0 {
			b.reuse(b.conn)
		} else {
			b.conn.close()
		}
	})
}
