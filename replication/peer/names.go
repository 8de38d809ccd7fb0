package peer

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// A cluster must be able to elect a leader while DNS is down, which takes new connections. The port therefore
// remembers at which IP address a host name last led to a node, and dials that address if the name cannot be
// resolved. Another node may have that address by now, but the handshake would reveal it.

const (
	// lookupPatience is how long a dial waits for DNS if it has an address to fall back to.
	lookupPatience = 100 * time.Millisecond
	// lookupTimeout limits a lookup, which continues after the dial has stopped waiting for it.
	lookupTimeout = 10 * time.Second
)

// dialTarget opens a TCP connection to t.
func (p *Port) dialTarget(ctx context.Context, t target) (net.Conn, error) {
	remembered, ok := p.resolved.Load(t)
	if !ok {
		return p.cfg.Dial(ctx, "tcp", t.addr)
	}
	last := remembered.(netip.AddrPort)
	lookup := make(chan error, 1)
	p.spawn(func() { lookup <- p.checkName(t, last) })
	var unresolved error
	select {
	case unresolved = <-lookup:
	case <-time.After(lookupPatience):
		unresolved = fmt.Errorf("the lookup of %s takes too long", t.addr)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if unresolved == nil {
		return p.cfg.Dial(ctx, "tcp", t.addr)
	}
	conn, err := p.cfg.Dial(ctx, "tcp", last.String())
	if err != nil {
		return nil, fmt.Errorf("%w, and at the last known address: %w", unresolved, err)
	}
	return conn, nil
}

// checkName resolves the host name of t, and forgets the address last if the name no longer leads there.
func (p *Port) checkName(t target, last netip.AddrPort) error {
	ctx, cancel := context.WithTimeout(p.ctx, lookupTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(t.addr) // The address has been dialed before.
	all, err := p.cfg.lookup(ctx, "ip", host)
	if err == nil && !slices.ContainsFunc(all, func(ip netip.Addr) bool { return ip.Unmap() == last.Addr() }) {
		p.resolved.CompareAndDelete(t, last)
	}
	return err
}

// rememberAddress records the IP address of conn, on which t has completed a handshake. It does nothing if t has no
// host name, or accepts any node, because a stranger at an outdated address would then go unnoticed.
func (p *Port) rememberAddress(t target, conn net.Conn) {
	remote, ok := conn.RemoteAddr().(*net.TCPAddr)
	if _, err := netip.ParseAddrPort(t.addr); err == nil || !ok || t.id == "" {
		return
	}
	at := remote.AddrPort()
	p.resolved.Store(t, netip.AddrPortFrom(at.Addr().Unmap(), at.Port()))
}
