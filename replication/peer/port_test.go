package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// startPeer opens and serves a peer port on loopback until the test ends.
func startPeer(t testing.TB, id string, change func(*Config), handlers map[byte]Handler) *Port {
	t.Helper()
	cfg := Config{
		Bind:            "127.0.0.1:0",
		Logger:          slog.New(slog.DiscardHandler),
		Self:            func() Preface { return Preface{Node: id, Cluster: ClusterID{1}, Boot: 7, Machine: [8]byte{1}} },
		Admit:           func(Preface) Status { return StatusOK },
		NodeAt:          func(string) string { return "" },
		ConnectionEnded: func(string) {},
	}
	if change != nil {
		change(&cfg)
	}
	p, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for method, h := range handlers {
		p.Handle(method, h)
	}
	p.Serve()
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Errorf("close %s: %v", id, err)
		}
	})
	return p
}

func within(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func (p *Port) connCount() (all, inbound int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns), p.inbound
}

func TestHandshakeIdentifiesPeer(t *testing.T) {
	var seen Preface
	var mu sync.Mutex
	a := startPeer(t, "a", func(c *Config) {
		c.Admit = func(p Preface) Status {
			mu.Lock()
			defer mu.Unlock()
			seen = p
			return StatusOK
		}
	}, nil)
	b := startPeer(t, "b", func(c *Config) {
		c.Self = func() Preface { return Preface{Node: "b", Boot: 3, Founding: [8]byte{9}} }
	}, nil)
	remote, err := b.Probe(within(t, time.Second), a.Address(), "")
	if err != nil {
		t.Fatal(err)
	}
	if remote.Node != "a" || remote.Boot != 7 || remote.Cluster != (ClusterID{1}) || remote.Kind != kindProbe {
		t.Errorf("dialer saw %+v", remote)
	}
	mu.Lock()
	defer mu.Unlock()
	if seen.Node != "b" || seen.Boot != 3 || seen.Founding != ([8]byte{9}) || seen.Kind != kindProbe || seen.Cluster.Known() {
		t.Errorf("acceptor saw %+v", seen)
	}
}

func TestHandshakeRefusals(t *testing.T) {
	self := func(p Preface) func(*Config) {
		return func(c *Config) { c.Self = func() Preface { return p } }
	}
	tests := []struct {
		name     string
		acceptor func(*Config)
		dialer   func(*Config)
		want     string // the node id that the dialer expects
		status   Status
		byUs     bool
	}{
		{name: "wrong cluster", dialer: self(Preface{Node: "b", Cluster: ClusterID{2}}), status: StatusWrongCluster},
		{name: "unknown cluster is fine", dialer: self(Preface{Node: "b"}), status: StatusOK},
		{name: "another state machine", dialer: self(Preface{Node: "b", Machine: [8]byte{2}}), status: StatusWrongMachine},
		{name: "somebody else", want: "c", status: StatusWrongNode},
		{name: "same name", dialer: self(Preface{Node: "a", Cluster: ClusterID{1}}), status: StatusWrongNode},
		{
			name: "acceptor's policy", status: StatusUnknownMember,
			acceptor: func(c *Config) { c.Admit = func(Preface) Status { return StatusUnknownMember } },
		},
		{
			name: "dialer's policy", status: StatusUnknownMember, byUs: true,
			dialer: func(c *Config) { c.Admit = func(Preface) Status { return StatusUnknownMember } },
		},
		{
			name: "too many of one node", status: statusTooManyConns,
			acceptor: func(c *Config) { c.maxConnsOfPeer = -1 },
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			a := startPeer(t, "a", tt.acceptor, nil)
			b := startPeer(t, "b", tt.dialer, nil)
			_, err := b.Call(within(t, 5*time.Second), a.Address(), tt.want, Control, 1, nil)
			var refused *RefusedError
			if !errors.As(err, &refused) {
				if tt.status != StatusOK {
					t.Fatalf("err = %v, want a refusal", err)
				}
				return
			}
			if refused.Status != tt.status || refused.byUs != tt.byUs || refused.Remote.Node != "a" {
				t.Errorf("refusal = %+v, want status %v", refused, tt.status)
			}
			if !errors.Is(err, ErrNotSent) {
				t.Errorf("err = %v, want errNotSent", err)
			}
		})
	}
}

// rawDial opens a plain TCP connection to addr, without a handshake.
func rawDial(t *testing.T, addr string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestOtherVersionIsAnswered(t *testing.T) {
	a := startPeer(t, "a", nil, nil)
	c := rawDial(t, a.Address())
	msg := append([]byte(peerMagic), 0, 9, byte(kindRPC), 0, 3, 'x', 'y', 'z')
	if _, err := c.Write(msg); err != nil {
		t.Fatal(err)
	}
	code, remote, err := readPreface(c)
	if err != nil || Status(code) != statusWrongVersion || remote.Node != "a" {
		t.Fatalf("answer = %v %+v %v", Status(code), remote, err)
	}
	if n, err := c.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("after the refusal: %d %v", n, err)
	}
}

// TestBadHandshakesAreIsolated sends malformed handshakes. Each such connection must be closed without an
// answer within the handshake timeout, while other calls continue.
func TestBadHandshakesAreIsolated(t *testing.T) {
	good, err := appendPreface(nil, uint8(kindRPC), Preface{Node: "b", Cluster: ClusterID{1}})
	if err != nil {
		t.Fatal(err)
	}
	mutate := func(i int, v byte) []byte {
		b := append([]byte(nil), good...)
		b[i] = v
		return b
	}
	tests := map[string][]byte{
		"nothing":      nil,
		"half":         good[:20],
		"http":         []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"no such kind": mutate(10, 99),
		"huge body":    mutate(11, 0xff),
		"no name":      mutate(prefaceHeadLen+prefaceFixed, 0),
	}
	a := startPeer(t, "a", func(c *Config) { c.acceptTimeout = 200 * time.Millisecond },
		map[byte]Handler{1: echo})
	b := startPeer(t, "b", nil, nil)
	for name, msg := range tests {
		t.Run(name, func(t *testing.T) {
			c := rawDial(t, a.Address())
			if _, err := c.Write(msg); err != nil {
				t.Fatal(err)
			}
			got, _ := io.ReadAll(c)
			if len(got) != 0 {
				t.Errorf("answered %q", got)
			}
			if _, err := b.Call(within(t, time.Second), a.Address(), "a", Control, 1, []byte("x")); err != nil {
				t.Errorf("call beside it: %v", err)
			}
		})
	}
	testenv.Eventually(t, "only b's connection is left", func() bool { _, n := a.connCount(); return n == 1 })
}

// TestConnectionLimit checks that connections without a handshake are evicted, oldest first.
func TestConnectionLimit(t *testing.T) {
	a := startPeer(t, "a", func(c *Config) { c.MaxConns = 3 }, map[byte]Handler{1: echo})
	var silent []net.Conn
	for i := range 3 {
		silent = append(silent, rawDial(t, a.Address()))
		testenv.Eventually(t, "another connection", func() bool { _, n := a.connCount(); return n == i+1 })
	}
	for _, id := range []string{"b", "c", "d"} {
		if _, err := startPeer(t, id, nil, nil).Call(within(t, 5*time.Second), a.Address(), "a", Control, 1, nil); err != nil {
			t.Fatalf("strangers keep %s out: %v", id, err)
		}
		if _, err := silent[0].Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the oldest stranger is still there: %v", err)
		}
		silent = silent[1:]
	}
	if _, err := startPeer(t, "e", nil, nil).Probe(within(t, time.Second), a.Address(), "a"); err == nil {
		t.Error("a fourth peer was served")
	}
	if _, n := a.connCount(); n != 3 {
		t.Errorf("%d connections", n)
	}
}

func TestConnectionLimitPerPeer(t *testing.T) {
	a := startPeer(t, "a", func(c *Config) { c.maxConnsOfPeer = 2 }, nil)
	b := startPeer(t, "b", nil, nil)
	go func() { // Accept all connections, as raft would.
		for {
			c, err := a.StreamLayer().Accept()
			if err != nil {
				return
			}
			defer c.Close()
		}
	}()
	var conns []net.Conn
	for range 2 {
		if _, err := b.StreamLayer().Dial("", 0); err == nil {
			t.Fatal("dialed nowhere")
		}
		c, err := b.StreamLayer().Dial(raftAddr(a), time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		conns = append(conns, c)
	}
	_, err := b.StreamLayer().Dial(raftAddr(a), time.Second)
	var refused *RefusedError
	if !errors.As(err, &refused) || refused.Status != statusTooManyConns {
		t.Fatalf("third connection: %v", err)
	}
	if _, err := b.Probe(within(t, time.Second), a.Address(), "a"); err != nil {
		t.Errorf("a probe takes no place: %v", err)
	}
	if err := conns[0].Close(); err != nil {
		t.Fatal(err)
	}
}

func TestClosePeer(t *testing.T) {
	release := make(chan struct{})
	defer close(release)
	a := startPeer(t, "a", nil, map[byte]Handler{1: echo, 2: func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		select {
		case <-ctx.Done():
		case <-release:
		}
		return nil, context.Cause(ctx)
	}})
	b := startPeer(t, "b", nil, nil)
	c := startPeer(t, "c", nil, nil)
	for _, p := range []*Port{b, c} {
		if _, err := p.Call(within(t, time.Second), a.Address(), "a", Control, 1, nil); err != nil {
			t.Fatal(err)
		}
	}
	result := make(chan error, 1)
	go func() {
		_, err := b.Call(context.Background(), a.Address(), "a", Control, 2, nil)
		result <- err
	}()
	a.Disconnect("b")
	// The call may have been under way, or found the connection closed.
	select {
	case err := <-result:
		if !errors.Is(err, ErrMaybeSent) && !errors.Is(err, ErrNotSent) {
			t.Errorf("call of the closed peer: %v", err)
		}
	case <-time.After(50 * time.Millisecond):
		a.Disconnect("b") // The call has arrived on a new connection, so close that too.
		if err := <-result; !errors.Is(err, ErrMaybeSent) {
			t.Errorf("call of the closed peer: %v", err)
		}
	}
	if _, err := c.Call(within(t, time.Second), a.Address(), "a", Control, 1, nil); err != nil {
		t.Errorf("call of another peer: %v", err)
	}
	if _, n := a.connCount(); n > 2 {
		t.Errorf("%d connections", n)
	}
}

func TestCloseWaitsForHandlers(t *testing.T) {
	entered, left := make(chan struct{}), make(chan struct{})
	a := startPeer(t, "a", nil, map[byte]Handler{1: func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		close(entered)
		<-ctx.Done()
		close(left)
		return nil, nil
	}})
	b := startPeer(t, "b", nil, nil)
	result := make(chan error, 1)
	go func() {
		_, err := b.Call(context.Background(), a.Address(), "a", Bulk, 1, nil)
		result <- err
	}()
	<-entered
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-left:
	default:
		t.Error("close returned before a handler")
	}
	// The handler's answer may still have got through.
	if err := <-result; err != nil && !errors.Is(err, ErrMaybeSent) {
		t.Errorf("call under way: %v", err)
	}
	if _, err := a.Call(context.Background(), b.Address(), "b", Bulk, 1, nil); !errors.Is(err, ErrNotSent) {
		t.Errorf("call after close: %v", err)
	}
	if n, _ := a.connCount(); n != 0 {
		t.Errorf("%d connections after close", n)
	}
}

// TestRefusalNamesBothNodes checks that the log line for a refusal names the peer under a key of its own,
// since the key "node" already names the logging node.
func TestRefusalNamesBothNodes(t *testing.T) {
	var out bytes.Buffer
	p := startPeer(t, "a", func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&out, nil)).With("node", "a") }, nil)
	here, there := net.Pipe()
	defer here.Close()
	defer there.Close()
	p.logRefusal(here, &RefusedError{Status: StatusWrongCluster, byUs: true, Remote: Preface{Node: "b"}})
	if got := out.String(); strings.Count(got, " node=") != 1 || !strings.Contains(got, " peer=b ") {
		t.Error(got)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestLogLimiter checks that a suppressed message is allowed again once the interval has passed.
func TestLogLimiter(t *testing.T) {
	l := LogLimiter{Every: time.Minute}
	now := time.Now()
	for _, step := range []struct {
		after time.Duration
		ok    bool
	}{{0, true}, {time.Second, false}, {time.Minute, true}, {time.Minute + time.Second, false}} {
		if got := l.Allow("x", now.Add(step.after)); got != step.ok {
			t.Errorf("after %v: allowed = %v", step.after, got)
		}
	}
}
