package clienttest

import (
	"net"
	"sync"
)

// gate is the listener of a member's API. It can freeze its connections, like a stopped
// process, or reset them, like a killed one.
type gate struct {
	net.Listener

	mu    sync.Mutex
	conns map[*gatedConn]struct{}
	// Reads and writes first receive from the channel "open". It is normally closed, so that they proceed
	// at once. freeze replaces it with a new channel, on which they block.
	open chan struct{}
}

func newGate(l net.Listener) *gate {
	g := &gate{Listener: l, conns: map[*gatedConn]struct{}{}, open: make(chan struct{})}
	close(g.open)
	return g
}

// Accept implements net.Listener.
func (g *gate) Accept() (net.Conn, error) {
	conn, err := g.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &gatedConn{Conn: conn, gate: g, closed: make(chan struct{})}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.conns[c] = struct{}{}
	return c, nil
}

// freeze blocks reads and writes on all connections, including later ones, until thaw.
func (g *gate) freeze() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if isClosed(g.open) {
		g.open = make(chan struct{})
	}
}

func (g *gate) thaw() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !isClosed(g.open) {
		close(g.open)
	}
}

// reset closes the listener and resets every connection, even in the middle of a request.
func (g *gate) reset() {
	g.Listener.Close()
	g.mu.Lock()
	defer g.mu.Unlock()
	for c := range g.conns {
		if tcp, ok := c.Conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // This fails only if the connection is already closed.
		}
		c.Conn.Close()
	}
}

// gatedConn is a connection that passes bytes while its gate is open.
type gatedConn struct {
	net.Conn
	gate   *gate
	once   sync.Once
	closed chan struct{}
}

// await blocks until the gate is open or the connection is closed.
func (c *gatedConn) await() {
	c.gate.mu.Lock()
	open := c.gate.open
	c.gate.mu.Unlock()
	select {
	case <-open:
	case <-c.closed:
	}
}

// Read implements net.Conn.
func (c *gatedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.await()
	return n, err
}

// Write implements net.Conn.
func (c *gatedConn) Write(b []byte) (int, error) {
	c.await()
	return c.Conn.Write(b)
}

// Close implements net.Conn.
func (c *gatedConn) Close() error {
	c.once.Do(func() {
		close(c.closed)
		c.gate.mu.Lock()
		defer c.gate.mu.Unlock()
		delete(c.gate.conns, c)
	})
	return c.Conn.Close()
}
