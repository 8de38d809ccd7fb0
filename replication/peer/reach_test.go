package peer

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestWaitReachableSeesAReturn checks that WaitReachable returns once a peer starts listening on a port
// that was closed.
func TestWaitReachableSeesAReturn(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	_ = l.Close()
	var dials atomic.Int64
	b := startPeer(t, "b", func(c *Config) {
		d := &net.Dialer{}
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			dials.Add(1)
			return d.DialContext(ctx, network, addr)
		}
	}, nil)
	const waiters = 10
	var wg sync.WaitGroup
	for range waiters {
		wg.Go(func() {
			if err := b.WaitReachable(within(t, time.Minute), addr, "a"); err != nil {
				t.Error(err)
			}
		})
	}
	testenv.Eventually(t, "all share one prober", func() bool {
		b.reach.mu.Lock()
		defer b.reach.mu.Unlock()
		w := b.reach.probers[target{addr: addr, id: "a"}]
		return w != nil && w.waiters == waiters
	})
	testenv.Eventually(t, "some attempts have failed", func() bool { return dials.Load() >= 3 })
	startPeer(t, "a", func(c *Config) { c.Bind = addr }, nil)
	wg.Wait()
	if len(b.reach.probers) != 0 {
		t.Error("a prober is left")
	}
}

// pausable accepts connections and answers nothing while it is paused, like a
// process that is stopped.
type pausable struct {
	net.Listener
	gate atomic.Pointer[chan struct{}] // Accept blocks until this channel is closed.
}

func (l *pausable) pause() (resume func()) {
	gate := make(chan struct{})
	l.gate.Store(&gate)
	return func() { close(gate) }
}

func (l *pausable) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if gate := l.gate.Load(); gate != nil {
		<-*gate
	}
	return c, err
}

func TestWaitReachableSeesThroughAStoppedProcess(t *testing.T) {
	var l pausable
	a := startPeer(t, "a", func(c *Config) {
		c.Listen = func(network, addr string) (_ net.Listener, err error) {
			l.Listener, err = net.Listen(network, addr)
			return &l, err
		}
	}, nil)
	resume := l.pause()
	b := startPeer(t, "b", nil, nil)
	err := b.WaitReachable(within(t, 700*time.Millisecond), a.Address(), "a")
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("a stopped process answered: %v", err)
	}
	back := make(chan error, 1)
	go func() { back <- b.WaitReachable(within(t, time.Minute), a.Address(), "a") }()
	testenv.Eventually(t, "it is waited for", func() bool {
		b.reach.mu.Lock()
		defer b.reach.mu.Unlock()
		return len(b.reach.probers) == 1
	})
	resume()
	if err := <-back; err != nil {
		t.Fatal(err)
	}
}

// TestInboundWakesAProber checks that an inbound connection from a peer cancels the backoff of probes and
// calls to that peer.
func TestInboundWakesAProber(t *testing.T) {
	var cut atomic.Bool
	cut.Store(true)
	failed := make(chan struct{}, 1000)
	a := startPeer(t, "a", nil, map[byte]Handler{1: echo})
	b := startPeer(t, "b", func(c *Config) {
		d := &net.Dialer{}
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if cut.Load() {
				failed <- struct{}{}
				return nil, errors.New("cut")
			}
			return d.DialContext(ctx, network, addr)
		}
	}, nil)
	for range 10 { // Let the redial backoff grow to its maximum.
		_, _ = b.Call(within(t, time.Second), a.Address(), "a", Control, 1, nil)
		r := b.remotes[endpoint{a.Address(), "a", Control}]
		r.mu.Lock()
		r.retryAt, r.pause = time.Time{}, 4*longestRedial
		r.mu.Unlock()
	}
	_, _ = b.Call(within(t, time.Second), a.Address(), "a", Control, 1, nil)
	for len(failed) > 0 {
		<-failed
	}
	back := make(chan error, 1)
	go func() { back <- b.WaitReachable(within(t, time.Minute), a.Address(), "a") }()
	<-failed
	cut.Store(false)
	if _, err := a.Probe(within(t, time.Second), b.Address(), "b"); err != nil {
		t.Fatal(err)
	}
	if err := <-back; err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "calls try again at once", func() bool {
		_, err := b.Call(within(t, time.Second), a.Address(), "a", Control, 1, nil)
		return err == nil
	})
}

func TestWaitReachableEndsWithItsPort(t *testing.T) {
	b := startPeer(t, "b", func(c *Config) {
		c.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("cut") }
	}, nil)
	result := make(chan error, 1)
	go func() { result <- b.WaitReachable(context.Background(), "nowhere:1", "a") }()
	testenv.Eventually(t, "it waits", func() bool {
		b.reach.mu.Lock()
		defer b.reach.mu.Unlock()
		return len(b.reach.probers) == 1
	})
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-result; !errors.Is(err, errClosed) {
		t.Errorf("err = %v", err)
	}
	if err := b.WaitReachable(context.Background(), "nowhere:1", "a"); !errors.Is(err, errClosed) {
		t.Errorf("after close: %v", err)
	}
}
