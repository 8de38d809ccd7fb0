// Package wan simulates a wide-area network between processes on one machine. Each node advertises the
// address of a TCP proxy, which delays the data and limits its rate.
//
// Every ordered pair of nodes has a link, whose bandwidth all their connections share. A new connection
// costs one round trip. Packet loss and congestion control are not modeled, and a node that is down appears
// to close connections rather than to refuse them.
package wan

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"
)

// receiveBuffer keeps the kernel from accepting megabytes that a slow link has yet to send.
const receiveBuffer = 256 << 10

// Network holds the proxies of one cluster, and the links between its nodes.
type Network struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	shape Shape
	nodes map[string]string   // the id of each node, by the address of its proxy
	free  map[route]time.Time // when each link will have sent all queued data
	// healed has a channel for each node that is cut off, which Heal closes.
	healed map[string]chan struct{}
}

// Shape describes all links of a network. The zero value adds no delay and no limit.
type Shape struct {
	RoundTrip time.Duration
	// BitsPerSecond is the bandwidth in each direction. Zero means no limit.
	BitsPerSecond int64
}

// New returns a network without nodes. The caller must close it.
func New(shape Shape) *Network {
	ctx, cancel := context.WithCancel(context.Background())
	return &Network{
		ctx: ctx, cancel: cancel, shape: shape,
		nodes: map[string]string{}, free: map[route]time.Time{}, healed: map[string]chan struct{}{},
	}
}

// SetShape changes the links for all data that is sent from now on.
func (n *Network) SetShape(shape Shape) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.shape = shape
}

// Cut holds back all data from and to a node until Heal is called. Its connections stay open.
func (n *Network) Cut(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.healed[id] == nil {
		n.healed[id] = make(chan struct{})
	}
}

// Heal undoes Cut.
func (n *Network) Heal(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if healed := n.healed[id]; healed != nil {
		close(healed)
		delete(n.healed, id)
	}
}

// waitWhileCut returns when the node is not cut off, or when the network is closed.
func (n *Network) waitWhileCut(id string) {
	n.mu.Lock()
	healed := n.healed[id]
	n.mu.Unlock()
	if healed == nil {
		return
	}
	select {
	case <-healed:
	case <-n.ctx.Done():
	}
}

func (n *Network) currentShape() Shape {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shape
}

// Add starts a proxy for the node with the given id. The proxy listens on the node's advertised address,
// and forwards to the address to which the node is bound.
func (n *Network) Add(id, advertised, bound string) error {
	listener, err := net.Listen("tcp", advertised)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nodes[advertised] = id
	n.running.Go(func() {
		<-n.ctx.Done()
		listener.Close()
	})
	n.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			n.running.Go(func() { n.serve(conn, id, bound) })
		}
	})
	return nil
}

// Close stops the proxies and ends their connections.
func (n *Network) Close() {
	n.cancel()
	n.running.Wait()
}

// serve forwards a connection to the node with the given id until one side closes it. The dialing side must
// send data first, because its first bytes identify it.
func (n *Network) serve(caller net.Conn, id, bound string) {
	defer n.adopt(caller)()
	in := bufio.NewReader(caller)
	if _, err := in.Peek(1); err != nil {
		return
	}
	greeting, _ := in.Peek(in.Buffered()) // This cannot fail, because the bytes are buffered.
	from := n.dialer(greeting)

	n.waitUntil(time.Now().Add(n.currentShape().RoundTrip)) // This stands for TCP's handshake.
	callee, err := new(net.Dialer).DialContext(n.ctx, "tcp", bound)
	if err != nil {
		return
	}
	defer n.adopt(callee)()
	var both sync.WaitGroup
	both.Go(func() { n.carry(route{from, id}, callee, in) })
	both.Go(func() { n.carry(route{id, from}, caller, callee) })
	both.Wait()
}

// adopt limits the receive buffer of conn, and closes conn when the network is closed or release is called.
func (n *Network) adopt(conn net.Conn) (release func()) {
	_ = conn.(*net.TCPConn).SetReadBuffer(receiveBuffer) // It fails only on a closed connection.
	stop := context.AfterFunc(n.ctx, func() { conn.Close() })
	return func() {
		stop()
		conn.Close()
	}
}
