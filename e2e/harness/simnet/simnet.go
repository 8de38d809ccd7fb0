// Package simnet is a TCP-like network in memory, for testing/synctest: a goroutine that waits
// for it is durably blocked, so simulated time advances.
//
// Data arrives at once and in order, and a write blocks only if the receiver has called SetReadBuffer.
// Latency and partitions are left
// to a proxy.
package simnet

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// Network connects hosts. The zero value is ready to use.
type Network struct {
	mu        sync.Mutex // guards the network and all its hosts, listeners and connections
	listeners map[string]*listener
}

// Host is the network stack of one process. Its methods are safe for concurrent use.
type Host struct {
	network *Network
	sockets map[socket]struct{}
	paused  bool
	killed  bool
}

// socket is a listener or a connection. Its methods are called with the network's lock held.
type socket interface {
	close()
	wake()
}

// NewHost adds a host to the network.
func (n *Network) NewHost() *Host { return &Host{network: n, sockets: map[socket]struct{}{}} }

// Pause stops or resumes the delivery of data to and from h. Connections stay open, and new ones
// wait in the backlog.
func (h *Host) Pause(paused bool) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	h.paused = paused
	for s := range h.sockets {
		s.wake()
	}
}

// Kill closes all sockets of h. It cannot open new ones.
func (h *Host) Kill() {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	h.killed, h.paused = true, false
	for s := range h.sockets {
		s.close()
	}
}

// Listen is like net.Listen. The address must be an IP address with a port.
func (h *Host) Listen(network, address string) (net.Listener, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	addr, err := netip.ParseAddrPort(address)
	switch {
	case h.killed:
		err = net.ErrClosed
	case n.listeners[address] != nil:
		err = syscall.EADDRINUSE
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	l := &listener{host: h, addr: net.TCPAddrFromAddrPort(addr)}
	l.changed.L = &n.mu
	if n.listeners == nil {
		n.listeners = map[string]*listener{}
	}
	n.listeners[l.addr.String()], h.sockets[l] = l, struct{}{}
	return l, nil
}

// Unlisten takes an address from h, so that another host can listen on it. The listener of h stays
// open, and so do its connections.
func (h *Host) Unlisten(address string) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if l := h.network.listeners[address]; l != nil && l.host == h {
		delete(h.network.listeners, address)
	}
}

// Dial is like net.Dialer.DialContext. It fails with ECONNREFUSED if nobody listens.
func (h *Host) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	l, err := h.network.listeners[address], ctx.Err()
	switch {
	case h.killed:
		err = net.ErrClosed
	case l == nil:
		err = syscall.ECONNREFUSED
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	near, far := connect(h, l.host, l.addr)
	l.backlog = append(l.backlog, far)
	l.wake()
	return near, nil
}

// Pipe returns the two ends of a connection from h to another host.
func (h *Host) Pipe(to *Host) (near, far net.Conn, err error) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if h.killed || to.killed {
		return nil, nil, net.ErrClosed
	}
	near, far = connect(h, to, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	return near, far, nil
}

func connect(from, to *Host, addr net.Addr) (near, far *conn) {
	near, far = &conn{host: from, addr: addr}, &conn{host: to, addr: addr}
	near.peer, far.peer = far, near
	near.changed.L, far.changed.L = &from.network.mu, &from.network.mu
	from.sockets[near], to.sockets[far] = struct{}{}, struct{}{}
	return near, far
}

type listener struct {
	host    *Host
	addr    net.Addr
	changed sync.Cond
	backlog []*conn
	closed  bool
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for !l.closed && (len(l.backlog) == 0 || l.host.paused) {
		l.changed.Wait()
	}
	if l.closed {
		return nil, net.ErrClosed
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	l.close()
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) wake() { l.changed.Broadcast() }

func (l *listener) close() {
	if l.closed {
		return
	}
	l.closed = true
	if listeners := l.host.network.listeners; listeners[l.addr.String()] == l {
		delete(listeners, l.addr.String())
	}
	delete(l.host.sockets, l)
	for _, c := range l.backlog {
		c.close()
	}
	l.wake()
}

// conn is one end of a connection.
type conn struct {
	host     *Host
	addr     net.Addr // the address of the listener
	peer     *conn
	changed  sync.Cond
	received bytes.Buffer
	window   int // the size of received at which the peer's writes block, or 0 for no limit
	closed   bool

	readDeadline, writeDeadline time.Time
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		switch {
		case c.closed:
			return 0, &net.OpError{Op: "read", Net: "tcp", Err: net.ErrClosed}
		case passed(c.readDeadline):
			return 0, &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
		case c.host.paused || c.peer.host.paused:
		case c.received.Len() > 0:
			if c.window > 0 {
				c.peer.changed.Broadcast()
			}
			return c.received.Read(b)
		case c.peer.closed:
			return 0, io.EOF
		}
		c.wait(c.readDeadline)
	}
}

func passed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

// wait blocks until something changes, or until the deadline.
func (c *conn) wait(deadline time.Time) {
	if !deadline.IsZero() {
		defer time.AfterFunc(time.Until(deadline), c.changed.Broadcast).Stop()
	}
	c.changed.Wait()
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for to := c.peer; to.window > 0 && to.received.Len() >= to.window && !c.closed && !to.closed; {
		if passed(c.writeDeadline) {
			return 0, &net.OpError{Op: "write", Net: "tcp", Err: os.ErrDeadlineExceeded}
		}
		c.wait(c.writeDeadline)
	}
	switch {
	case c.closed:
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: net.ErrClosed}
	case c.peer.closed:
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE}
	}
	c.peer.changed.Broadcast()
	return c.peer.received.Write(b)
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	c.close()
	return nil
}

func (c *conn) close() {
	c.closed = true
	delete(c.host.sockets, c)
	c.wake()
}

func (c *conn) wake() {
	c.changed.Broadcast()
	c.peer.changed.Broadcast()
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.addr }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.addr }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return c.set(func() { c.readDeadline, c.writeDeadline = t, t })
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error { return c.set(func() { c.readDeadline = t }) }

// SetWriteDeadline implements net.Conn. The deadline applies only to writes that block.
func (c *conn) SetWriteDeadline(t time.Time) error { return c.set(func() { c.writeDeadline = t }) }

// SetReadBuffer makes the peer's writes block while at least the given number of bytes is unread.
func (c *conn) SetReadBuffer(bytes int) error { return c.set(func() { c.window = bytes }) }

// set changes an option, and lets the blocked calls on c notice.
func (c *conn) set(change func()) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	change()
	c.changed.Broadcast()
	return nil
}
