package peer

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

var _ raft.StreamLayer = (*streamLayer)(nil)

// streamLayer implements raft.StreamLayer. It provides raft with connections that have completed the port's
// handshake.
type streamLayer struct {
	port  *Port
	conns chan net.Conn // passes connections to Accept after their handshake
	done  chan struct{} // closed by Close
	once  sync.Once
}

func newStreamLayer(p *Port) *streamLayer {
	return &streamLayer{port: p, conns: make(chan net.Conn), done: make(chan struct{})}
}

// deliver passes the inbound connection c to Accept. It returns false if the stream layer is closed, or if raft
// does not accept c within the accept timeout.
func (s *streamLayer) deliver(c net.Conn) bool {
	select {
	case s.conns <- c:
		return true
	case <-s.done:
	case <-time.After(s.port.cfg.acceptTimeout):
	}
	return false
}

// Accept implements net.Listener.
func (s *streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.done:
		return nil, fmt.Errorf("accept for raft: %w", net.ErrClosed)
	}
}

// Dial implements raft.StreamLayer.
func (s *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithCancel(s.port.ctx)
	defer cancel()
	if timeout > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, timeout)
		defer stop()
	}
	addr := string(address)
	c, _, err := s.port.dialPeer(ctx, KindRaft, addr, s.port.cfg.NodeAt(addr))
	if err != nil {
		return nil, err
	}
	select {
	case <-s.done: // The stream layer was closed during the dial.
		_ = c.Close()
		return nil, net.ErrClosed
	default:
		return &progressConn{Conn: c}, nil
	}
}

// Close implements net.Listener. It closes raft's inbound and outbound connections. The peer port itself stays
// open.
func (s *streamLayer) Close() error {
	s.once.Do(func() { close(s.done) })
	s.port.closeConns(func(c *connInfo) bool { return c.kind == KindRaft })
	return nil
}

// Addr implements net.Listener with the address that peers dial: raft uses
// it as this node's address.
func (s *streamLayer) Addr() net.Addr { return peerAddr(s.port.cfg.Address) }

// peerAddr is a host and port as it was configured, not resolved.
type peerAddr string

// Network implements net.Addr.
func (peerAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a peerAddr) String() string { return string(a) }
