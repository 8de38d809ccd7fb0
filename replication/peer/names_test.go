package peer

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// nameServer answers the lookups of a port, with a function that a test can replace.
type nameServer struct {
	answer atomic.Pointer[func(context.Context) ([]netip.Addr, error)]
}

func (s *nameServer) set(answer func(context.Context) ([]netip.Addr, error)) { s.answer.Store(&answer) }

func (s *nameServer) lookup(ctx context.Context, _, _ string) ([]netip.Addr, error) {
	return (*s.answer.Load())(ctx)
}

// dial connects to IP addresses directly, and takes every host name to mean the loopback address if s resolves it.
func (s *nameServer) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(addr)
	if net.ParseIP(host) == nil {
		if _, err := s.lookup(ctx, "ip", host); err != nil {
			return nil, err
		}
	}
	return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort("127.0.0.1", port))
}

// startNamed returns the ports a and b, and an address with a host name at which b has reached a once.
func startNamed(t *testing.T, dns *nameServer) (a, b *Port, named string) {
	t.Helper()
	dns.set(func(context.Context) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr("::ffff:127.0.0.1")}, nil
	})
	a = startPeer(t, "a", nil, nil)
	b = startPeer(t, "b", func(c *Config) { c.Dial, c.lookup = dns.dial, dns.lookup }, nil)
	_, port, _ := net.SplitHostPort(a.Address())
	named = net.JoinHostPort("a.invalid", port)
	for _, want := range []string{"a", ""} {
		_, err := b.Probe(t.Context(), named, want)
		must(t, err)
	}
	return a, b, named
}

func TestDialWhileDNSIsDown(t *testing.T) {
	for name, outage := range map[string]func(context.Context) ([]netip.Addr, error){
		"fails": func(context.Context) ([]netip.Addr, error) { return nil, &net.DNSError{Err: "server misbehaving"} },
		"hangs": func(ctx context.Context) ([]netip.Addr, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			var dns nameServer
			a, b, named := startNamed(t, &dns)
			dns.set(outage)
			must(t, b.Connect(t.Context(), named, "a", Control))
			if _, err := b.Probe(t.Context(), named, ""); err == nil {
				t.Error("a dial that accepts any node has used the old address")
			}
			// A failover relies on this error to tell that the leader's process has ended.
			must(t, a.Close())
			if _, err := b.Probe(t.Context(), named, "a"); !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("after the node has stopped: %v", err)
			}
		})
	}
}

// TestSlowDNSReplacesOldAddress checks that an answer counts even if no dial has waited for it.
func TestSlowDNSReplacesOldAddress(t *testing.T) {
	var dns nameServer
	_, b, named := startNamed(t, &dns)
	answer := make(chan struct{})
	dns.set(func(ctx context.Context) ([]netip.Addr, error) {
		select {
		case <-answer:
			return []netip.Addr{netip.MustParseAddr("127.0.0.2")}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
	_, err := b.Probe(within(t, time.Minute), named, "a")
	must(t, err)
	close(answer)
	testenv.Eventually(t, "the old address is forgotten", func() bool {
		_, ok := b.resolved.Load(target{addr: named, id: "a"})
		return !ok
	})
}
