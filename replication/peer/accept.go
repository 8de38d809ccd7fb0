package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"sync"
	"time"
)

// accept accepts connections until the listener is closed. Each has its own goroutine.
func (p *Port) accept() {
	const longest = time.Second
	pause := time.Duration(0)
	for {
		raw, err := p.listener.Accept()
		switch {
		case err == nil:
			pause = 0
		case p.ctx.Err() != nil || errors.Is(err, net.ErrClosed):
			return
		default: // The error may be temporary, such as running out of file descriptors.
			pause = min(max(2*pause, 5*time.Millisecond), longest)
			p.log.Warn("the peer port cannot accept connections", "error", err)
			select {
			case <-time.After(pause):
			case <-p.ctx.Done():
				return
			}
			continue
		}
		if !p.admitConn(raw) {
			_ = raw.Close() // There are too many connections, or the port is closing.
		}
	}
}

// admitConn starts serving raw, and reports whether it did. At the connection limit, the oldest connection that has
// not completed its handshake is evicted, so that programs that connect without a handshake cannot use up the
// connections that peers need.
func (p *Port) admitConn(raw net.Conn) bool {
	if !p.makeRoom() || !p.track(raw, &connInfo{inbound: true, since: time.Now()}) {
		return false
	}
	if !p.spawn(func() { p.serveConn(raw) }) {
		p.untrack(raw)
		return false
	}
	return true
}

// makeRoom reports whether one more inbound connection is allowed. If necessary, it evicts the oldest
// connection that is still in its handshake.
func (p *Port) makeRoom() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inbound < p.cfg.MaxConns {
		return true
	}
	var oldest net.Conn
	var since time.Time
	for c, info := range p.conns {
		if info.inbound && info.node == "" && !info.evicted && (oldest == nil || info.since.Before(since)) {
			oldest, since = c, info.since
		}
	}
	if oldest == nil {
		return false
	}
	p.conns[oldest].evicted = true
	p.inbound-- // The goroutine that serves the evicted connection removes it from p.conns.
	_ = oldest.Close()
	return true
}

// serveConn serves one accepted connection until it ends.
func (p *Port) serveConn(raw net.Conn) {
	c := &peerConn{Conn: raw, raw: raw, port: p}
	remote, err := p.acceptHandshake(c)
	if err != nil {
		_ = c.Close()
		if refused, ok := errors.AsType[*RefusedError](err); ok {
			p.logRefusal(raw, refused)
		} else {
			p.logHandshakeAdvice(raw, err)
			p.log.Debug("connection on the peer port ended in its handshake",
				"from", raw.RemoteAddr().String(), "error", err)
		}
		return
	}
	p.retryNow(remote.Node)
	switch remote.Kind {
	case KindRaft:
		if !p.stream.deliver(c) {
			_ = c.Close()
		}
	case kindRPC:
		serveRPC(p.ctx, c, remote.Node, &p.handlers, p.cfg.stall/beatsPerStall)
	default:
		_ = c.Close()
	}
}

// acceptHandshake performs the server side of the handshake, and returns the peer's preface.
func (p *Port) acceptHandshake(c *peerConn) (remote Preface, err error) {
	if err := c.raw.SetDeadline(time.Now().Add(p.cfg.acceptTimeout)); err != nil {
		return remote, err
	}
	if p.cfg.Credentials != nil {
		secured := tls.Server(c.raw, p.cfg.Credentials().config(x509.ExtKeyUsageClientAuth))
		if err := secured.Handshake(); err != nil {
			return remote, err
		}
		c.Conn = secured
	}
	code, remote, err := readPreface(c)
	self := p.cfg.Self()
	if errors.Is(err, errPeerVersion) {
		refusal := &RefusedError{Status: statusWrongVersion, byUs: true}
		return remote, errors.Join(refusal, replyPreface(c, statusWrongVersion, self))
	}
	if err != nil {
		return remote, err
	}
	remote.Kind = Kind(code)
	if remote.Kind < KindRaft || remote.Kind > kindProbe {
		return remote, errNotPeer
	}
	st := checkNames(self, remote)
	if p.cfg.Hidden() {
		st = StatusWrongNode
	}
	if st != StatusWrongNode {
		p.met(c, self, remote)
	}
	if st == StatusOK && !certifies(c.Conn, remote.Node) {
		st = statusWrongCertificate
	}
	if st == StatusOK {
		st = p.cfg.Admit(remote)
	}
	if st == StatusOK {
		st = p.assignNode(c.raw, remote)
	}
	if err := replyPreface(c, st, self); err != nil {
		return remote, err
	}
	if st != StatusOK {
		return remote, &RefusedError{Status: st, byUs: true, Remote: remote}
	}
	return remote, c.raw.SetDeadline(time.Time{})
}

// assignNode records that raw belongs to remote.Node, unless that node already has too many connections.
func (p *Port) assignNode(raw net.Conn, remote Preface) Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	info := p.conns[raw]
	if info == nil {
		return statusStopping
	}
	n := 0
	for _, other := range p.conns {
		if other.inbound && other.node == remote.Node {
			n++
		}
	}
	if n >= p.cfg.maxConnsOfPeer && remote.Kind != kindProbe { // Probes are exempt, because they close at once.
		return statusTooManyConns
	}
	info.node, info.kind = remote.Node, remote.Kind
	return StatusOK
}

// retryNow cancels the backoff for dialing node. It is called when that node has just connected to this
// node.
func (p *Port) retryNow(node string) {
	p.reach.wake(node)
	for _, r := range p.remotesOf(node) {
		r.retryNow()
	}
}

// maxLogged is how many messages a LogLimiter remembers.
const maxLogged = 256

// LogLimiter suppresses messages that repeat. It must not be copied.
type LogLimiter struct {
	Every time.Duration // the minimum interval between identical messages

	mu     sync.Mutex
	logged map[string]time.Time
}

// Allow reports whether to log a message now.
func (l *LogLimiter) Allow(message string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at, logged := l.logged[message]; logged && now.Sub(at) < l.Every {
		return false
	}
	if l.logged == nil || len(l.logged) >= maxLogged {
		l.logged = map[string]time.Time{}
	}
	l.logged[message] = now
	return true
}

func (p *Port) logRefusal(raw net.Conn, e *RefusedError) {
	if e.Status == StatusWrongCluster && !p.cfg.Self().Cluster.Known() {
		return // This node is joining, and the leader has called before the node learned the cluster id.
	}
	if p.refusals.Allow(e.Remote.Node+": "+e.Status.String(), time.Now()) {
		p.log.Warn("connection on the peer port refused", "from", raw.RemoteAddr().String(),
			"peer", e.Remote.Node, "cluster", e.Remote.Cluster.String(), "reason", e.Status.String())
	}
}
