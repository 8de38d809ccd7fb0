// Package peer carries all traffic between nodes over one port. It identifies the other node in a handshake,
// implements remote calls, and provides the connections for raft's own messages.
//
//	port.go, accept.go      the listener, and all connections
//	tls.go, preface.go      the handshake: certificates, then ids
//	dial.go, reach.go       connecting on demand; waiting for a node that is down
//	names.go                connecting while DNS is down
//	client.go, server.go    calls, over the frames of frame.go
//	methods.go              the methods that nodes call
//	streamlayer.go          connections for raft; progress.go has their deadlines
//	distance.go, window.go  round trips to the nodes; how much to send at a time
package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Limits of the peer port.
const (
	// maxPeerConns limits the inbound connections. Connections that are still in their handshake count too,
	// and are evicted first.
	maxPeerConns = 1024
	// maxConnsOfPeer limits the inbound connections from a single node.
	maxConnsOfPeer = 64

	// acceptTimeout limits the handshake of an inbound connection.
	acceptTimeout = 5 * time.Second
	// DialTimeout limits each step of establishing a connection on a local network.
	DialTimeout = time.Second
	// probeTimeout is how long to wait for the answer to a probe before another probe is sent in parallel.
	probeTimeout = 300 * time.Millisecond
	// probePause is the minimum interval between two probes.
	probePause = 100 * time.Millisecond
	// stallTimeout is how long a peer with pending calls may be silent before it counts as down.
	stallTimeout = 3 * time.Second

	// The kernel probes a connection that has been idle for keepAliveIdle, and closes it after keepAliveCount
	// unanswered probes. A host that has vanished is thus noticed within ten seconds.
	keepAliveIdle     = 4 * time.Second
	keepAliveInterval = 2 * time.Second
	keepAliveCount    = 3
	// userTimeout is how long the kernel retransmits unacknowledged data. On Linux it also takes the place of
	// keepAliveCount, so both must give the same time.
	userTimeout = keepAliveIdle + keepAliveCount*keepAliveInterval
)

var errClosed = errors.New("the peer port is closed")

// Config configures a Port. Durations and limits that are zero default to the constants above.
type Config struct {
	Bind    string // the address to listen on
	Address string // the address that is advertised to other nodes; defaults to the listener's address
	Logger  *slog.Logger

	// Self returns this node's current handshake preface. The port fills in Preface.Kind and Preface.want.
	Self func() Preface
	// Admit decides whether to accept the other node, for both inbound and outbound connections. It is
	// called after the node ids and cluster ids have been checked.
	Admit func(Preface) Status
	// Met, if not nil, is called with the other node's preface during inbound and outbound handshakes. It
	// is called even if the connection is refused, unless the dialer has reached the wrong node. It must
	// not block.
	Met func(Preface)
	// Hidden, if not nil, reports whether to refuse all callers as if they had reached the wrong node.
	Hidden func() bool
	// ConnectionEnded is called when a connection with a node has ended, unless the connection was a probe.
	// It must not block.
	ConnectionEnded func(node string)
	// NodeAt returns the id of the node at addr, or "" if it is unknown. Raft dials by address alone, but
	// the handshake checks the id.
	NodeAt func(addr string) string

	// Credentials returns the certificates for TLS, and is called for each connection. If it is nil,
	// connections use plain TCP.
	Credentials func() Credentials

	// Dial and Listen replace the network. If they are nil, TCP is used.
	Dial   func(ctx context.Context, network, addr string) (net.Conn, error)
	Listen func(network, addr string) (net.Listener, error)
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)

	MaxConns, maxConnsOfPeer int
	acceptTimeout, stall     time.Duration
}

func (c Config) withDefaults() Config {
	keepAlive := net.KeepAliveConfig{
		Enable: true, Idle: keepAliveIdle, Interval: keepAliveInterval, Count: keepAliveCount,
	}
	if c.lookup == nil {
		c.lookup = net.DefaultResolver.LookupNetIP
	}
	if c.Dial == nil {
		c.Dial = (&net.Dialer{KeepAliveConfig: keepAlive, Control: setUserTimeout}).DialContext
	}
	if c.Listen == nil {
		c.Listen = func(network, addr string) (net.Listener, error) {
			lc := net.ListenConfig{KeepAliveConfig: keepAlive, Control: setUserTimeout}
			return lc.Listen(context.Background(), network, addr)
		}
	}
	if c.Met == nil {
		c.Met = func(Preface) {}
	}
	if c.Hidden == nil {
		c.Hidden = func() bool { return false }
	}
	c.MaxConns = cmp.Or(c.MaxConns, maxPeerConns)
	c.maxConnsOfPeer = cmp.Or(c.maxConnsOfPeer, maxConnsOfPeer)
	c.acceptTimeout = cmp.Or(c.acceptTimeout, acceptTimeout)
	c.stall = cmp.Or(c.stall, stallTimeout)
	return c
}

// Port is the peer port: a listener, and all connections with other nodes. Its methods are
// safe for concurrent use, but Handle must be called before Serve.
type Port struct {
	cfg      Config
	log      *slog.Logger
	listener net.Listener
	handlers [256]Handler
	stream   *streamLayer
	reach    *reachability

	ctx    context.Context // canceled when Close begins
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	closed  bool
	conns   map[net.Conn]*connInfo // all open connections, keyed by the connection underneath TLS
	inbound int
	remotes map[endpoint]*remote

	refusals  LogLimiter
	distances distances
	resolved  sync.Map // maps a target with a host name to the netip.AddrPort at which it was last reached
}

// connInfo describes a connection.
type connInfo struct {
	node    string // the peer's id; empty until the handshake is done
	kind    Kind
	inbound bool
	since   time.Time // when the connection was accepted
	evicted bool      // whether makeRoom has closed the connection and subtracted it from Port.inbound
}

// Open binds the peer port. Connections wait until Serve is called.
func Open(cfg Config) (*Port, error) {
	cfg = cfg.withDefaults()
	l, err := cfg.Listen("tcp", cfg.Bind)
	if err != nil {
		return nil, fmt.Errorf("listen on the peer port: %w", err)
	}
	if cfg.Address == "" {
		cfg.Address = l.Addr().String()
	}
	p := &Port{
		cfg: cfg, log: cfg.Logger, listener: l,
		conns:   map[net.Conn]*connInfo{},
		remotes: map[endpoint]*remote{}, refusals: LogLimiter{Every: 10 * time.Second},
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.stream = newStreamLayer(p)
	p.reach = newReach(p)
	return p, nil
}

// Handle registers the handler of a method. It must be called before Serve.
func (p *Port) Handle(method byte, h Handler) { p.handlers[method] = h }

// Serve starts accepting connections.
func (p *Port) Serve() { p.spawn(p.accept) }

// Address returns the address that other nodes dial.
func (p *Port) Address() string { return p.cfg.Address }

// StreamLayer returns the part of the port that raft uses.
func (p *Port) StreamLayer() raft.StreamLayer { return p.stream }

// spawn runs f on a goroutine that Close waits for. If the port is closing, it returns false without
// running f.
func (p *Port) spawn(f func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.wg.Go(f)
	return true
}

// Close ends all connections and calls, and waits for the handlers.
func (p *Port) Close() error {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		p.wg.Wait()
		return nil
	}
	p.closed = true
	p.mu.Unlock()
	p.cancel()
	err := p.listener.Close()
	p.closeConns(func(*connInfo) bool { return true })
	_ = p.stream.Close()
	p.wg.Wait()
	if errors.Is(err, net.ErrClosed) {
		err = nil
	}
	return err
}

// Disconnect ends all connections with a node. It may connect again if Config.Admit allows
// it.
func (p *Port) Disconnect(id string) {
	p.closeConns(func(c *connInfo) bool { return c.node == id })
}

// DisconnectCallers ends the connections that other nodes have opened.
func (p *Port) DisconnectCallers() {
	p.closeConns(func(c *connInfo) bool { return c.inbound })
}

// closeConns closes each connection whose connInfo satisfies the given predicate. Pending reads and writes on these
// connections fail.
func (p *Port) closeConns(which func(*connInfo) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for raw, info := range p.conns {
		if which(info) {
			_ = raw.Close()
		}
	}
}

// track registers a new connection. It returns false if the port is closing.
func (p *Port) track(raw net.Conn, info *connInfo) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.conns[raw] = info
	if info.inbound {
		p.inbound++
	}
	return true
}

func (p *Port) untrack(raw net.Conn) {
	p.mu.Lock()
	info := p.conns[raw]
	delete(p.conns, raw)
	if info != nil && info.inbound && !info.evicted {
		p.inbound--
	}
	report := info != nil && info.node != "" && info.kind != kindProbe && !p.closed
	p.mu.Unlock()
	if report {
		p.cfg.ConnectionEnded(info.node)
	}
}

// peerConn is a connection that the Port tracks. Close unregisters it.
type peerConn struct {
	net.Conn // the TLS connection, or raw itself if TLS is disabled
	raw      net.Conn
	port     *Port
}

// Close implements net.Conn. It sends no TLS close_notify, which could block on a peer that no
// longer reads. Messages are framed, so truncation is detected without it.
func (c *peerConn) Close() error {
	c.port.untrack(c.raw)
	return c.raw.Close()
}

// dialPeer connects to addr and performs the handshake. want is the id of the expected node, or "" for any
// node. It returns the peer's preface, which is valid even if the error is a *RefusedError.
func (p *Port) dialPeer(ctx context.Context, kind Kind, addr, want string) (*peerConn, Preface, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	dialing, stop := p.dialStep(ctx, want)
	defer stop()
	to := target{addr: addr, id: want}
	raw, err := p.dialTarget(dialing, to)
	if err != nil {
		return nil, Preface{}, err
	}
	if !p.track(raw, &connInfo{kind: kind}) {
		return nil, Preface{}, errors.Join(net.ErrClosed, raw.Close())
	}
	c := &peerConn{Conn: raw, raw: raw, port: p}
	remote, err := p.dialHandshake(ctx, c, kind, want)
	if err != nil {
		_ = c.Close()
		return nil, remote, err
	}
	p.rememberAddress(to, raw)
	p.mu.Lock()
	if info := p.conns[raw]; info != nil {
		info.node = remote.Node
	}
	p.mu.Unlock()
	return c, remote, nil
}

// dialStep returns the context for one round trip of establishing a connection to node. Each step has its
// own timeout, because the latency to a node is unknown before the first connection.
func (p *Port) dialStep(ctx context.Context, node string) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, DialTimeout+2*p.RoundTrip(node))
}

// handshakeStep runs exchange, one round trip of the handshake on c, and aborts it after the timeout of
// dialStep.
func (p *Port) handshakeStep(ctx context.Context, c *peerConn, node string, exchange func() error) error {
	ctx, cancel := p.dialStep(ctx, node)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = c.raw.SetDeadline(time.Unix(1, 0)) })
	err := exchange()
	if !stop() && err == nil {
		return ctx.Err() // The AfterFunc above has set the connection's deadline to the past, or is about to.
	}
	return err
}

// dialHandshake performs the client side of the handshake, and returns the peer's preface.
func (p *Port) dialHandshake(ctx context.Context, c *peerConn, kind Kind, want string) (remote Preface, err error) {
	if p.cfg.Credentials != nil {
		secured := tls.Client(c.raw, p.cfg.Credentials().config(x509.ExtKeyUsageServerAuth))
		if err := p.handshakeStep(ctx, c, want, secured.Handshake); err != nil {
			p.logHandshakeAdvice(c.raw, err)
			return Preface{}, fmt.Errorf("secure the connection: %w", err)
		}
		c.Conn = secured
	}
	self := p.cfg.Self()
	self.Kind, self.want = kind, want
	began := time.Now()
	err = p.handshakeStep(ctx, c, want, func() (err error) {
		remote, err = offerPreface(c, self, func(node string) bool { return certifies(c.Conn, node) }, p.cfg.Admit)
		return err
	})
	if err == nil && p.RoundTrip(remote.Node) == 0 {
		p.distances.add(remote.Node, time.Since(began))
	}
	if want == "" || want == remote.Node {
		p.met(c, self, remote)
	}
	return remote, err
}

// met calls Config.Met, unless the remote node's id is invalid, equals this node's id, or does not match
// its certificate.
func (p *Port) met(c *peerConn, self, remote Preface) {
	if remote.Node != "" && remote.Node != self.Node && len(remote.Node) <= MaxNodeID &&
		certifies(c.Conn, remote.Node) {
		p.cfg.Met(remote)
	}
}

// Probe opens a new connection to check whether the node with id want answers at addr. It returns the
// peer's preface, which is valid even if the error is a *RefusedError.
func (p *Port) Probe(ctx context.Context, addr, want string) (Preface, error) {
	c, remote, err := p.dialPeer(ctx, kindProbe, addr, want)
	if err == nil {
		_ = c.Close()
	}
	return remote, err
}
