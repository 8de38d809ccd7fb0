package httpd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// preface begins an HTTP/2 connection, and includes an empty SETTINGS frame.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

const largeBody = 4 << 20

// fixture is a Server on a real socket. A request for /stream stays open, and a request for /large gets a body of
// largeBody bytes. Other requests get 200, or 503 on a spare connection.
type fixture struct {
	t       *testing.T
	limiter *limiter
	addr    string
}

func newFixture(t *testing.T, maxConns, spareConns int) *fixture {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{
		MaxConns: maxConns, SpareConns: spareConns, Logger: slog.New(slog.DiscardHandler),
		ErrorResponse: func(*fault.Error) []byte { return nil },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case IsSpare(r):
				w.WriteHeader(http.StatusServiceUnavailable)
			case r.URL.Path == "/stream":
				Know(r)
				http.NewResponseController(w).Flush()
				<-r.Context().Done()
			case r.URL.Path == "/large":
				w.Write(make([]byte, largeBody))
			}
		}),
	})
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		if err := errors.Join(s.Shutdown(context.Background()), <-served); err != nil {
			t.Error(err)
		}
	})
	return &fixture{t: t, limiter: s.limiter, addr: l.Addr().String()}
}

// await waits until a condition on the limiter holds.
func (f *fixture) await(condition func(*limiter) bool) {
	f.t.Helper()
	testenv.Until(f.t, func() bool {
		f.limiter.mu.Lock()
		defer f.limiter.mu.Unlock()
		return condition(f.limiter)
	})
}

// client sends requests over a single TCP connection.
type client struct {
	net.Conn
	r *bufio.Reader
}

func (f *fixture) dial() *client {
	f.t.Helper()
	c, err := net.Dial("tcp", f.addr)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { c.Close() })
	return &client{c, bufio.NewReader(c)}
}

// get returns the status of a request, or 0 if the connection is closed.
func (c *client) get(path string) int {
	if _, err := io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		return 0
	}
	res, err := http.ReadResponse(c.r, nil)
	if err != nil {
		return 0
	}
	return res.StatusCode
}

func (f *fixture) want(c *client, path string, status int) {
	f.t.Helper()
	if got := c.get(path); got != status {
		f.t.Fatalf("GET %s: status %d, want %d", path, got, status)
	}
}

// TestSilentClientsAreEvicted checks that a new connection evicts a connection that is idle or has sent
// nothing within the grace period.
func TestSilentClientsAreEvicted(t *testing.T) {
	const maxConns = 8
	f := newFixture(t, maxConns, 4)
	idle := make([]*client, maxConns)
	for i := range idle {
		idle[i] = f.dial()
		f.want(idle[i], "/", 200)
		f.await(func(l *limiter) bool { return l.idle.Len() == i+1 })
	}
	f.want(f.dial(), "/stream", 200)
	f.want(idle[0], "/", 0)
	f.want(idle[1], "/", 200)
	for range 3 * maxConns {
		f.dial()
	}
	testenv.Until(t, func() bool { return f.dial().get("/") == 200 })
	f.await(func(l *limiter) bool { return l.clients <= maxConns })
}

// TestIdleSpareStaysSpare checks that evicting an idle spare connection, which was accepted beyond
// MaxConns, does not make room for another regular connection. A spare connection can become idle after a
// preflight request, or with HTTP/2.
func TestIdleSpareStaysSpare(t *testing.T) {
	f := newFixture(t, 1, 1)
	f.want(f.dial(), "/stream", 200)
	spare := f.dial()
	f.want(spare, "/", 503)
	f.await(func(l *limiter) bool { return l.idle.Len()+l.idleSpare.Len() == 1 })
	f.want(f.dial(), "/stream", 503)
	f.want(spare, "/", 0)
	f.await(func(l *limiter) bool { return l.clients == 1 && l.busySpare.Len() == 0 })
}

// TestManyPendingConns checks that connections which send no request evict only each other, and do not lock
// out other clients.
func TestManyPendingConns(t *testing.T) {
	f := newFixture(t, 0, 4)
	served := f.dial()
	f.want(served, "/", 200)
	first := f.dial()
	for i := range maxPending + 50 {
		if _, err := io.WriteString(f.dial(), "GET /v1/state/a HT"); err != nil {
			t.Logf("connection %d: %v", i, err) // The connection has already been evicted.
		}
	}
	if err := first.SetReadDeadline(time.Now().Add(headerTimeout / 2)); err != nil {
		t.Fatal(err)
	}
	if _, err := first.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the oldest pending connection is still open: %v", err)
	}
	f.want(f.dial(), "/", 200)
	f.want(served, "/", 200)
	f.limiter.mu.Lock()
	defer f.limiter.mu.Unlock()
	if n := f.limiter.pending.Len(); n > maxPending {
		t.Errorf("%d pending connections", n)
	}
}

// TestBurstOfConns checks that connections which arrive together get time to send their requests.
func TestBurstOfConns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l limiter
		var slots []*slot
		for range 3 * maxPending {
			s := l.acquire(io.NopCloser(nil))
			slots = append(slots, s)
			time.AfterFunc(burstGrace/2, func() { l.setState(s, http.StateActive) })
		}
		for i, s := range slots {
			if s.released.Load() {
				t.Fatalf("connection %d of a burst was evicted", i)
			}
		}
	})
}

// TestPrefaceIsNoRequest checks that an HTTP/2 connection does not count as idle before its first request.
func TestPrefaceIsNoRequest(t *testing.T) {
	const ping = "\x00\x00\x08\x06\x00\x00\x00\x00\x00" + "12345678"
	f := newFixture(t, 1, 1)
	c := f.dial()
	io.WriteString(c, preface+ping)
	for answer := ""; !strings.HasSuffix(answer, "12345678"); {
		var err error
		if answer, err = c.r.ReadString('8'); err != nil {
			t.Fatal(err)
		}
	}
	f.await(func(l *limiter) bool { return l.pending.Len() == 1 })

	// This frame has the headers of GET http:/, with the flags END_STREAM and END_HEADERS.
	io.WriteString(c, "\x00\x00\x03\x01\x05\x00\x00\x00\x01"+"\x82\x86\x84")
	f.await(func(l *limiter) bool { return l.idle.Len() == 1 })
}

// TestDisconnectCancelsRequest checks that a waiting handler returns when its client disconnects.
func TestDisconnectCancelsRequest(t *testing.T) {
	f := newFixture(t, 0, 1)
	c := f.dial()
	f.want(c, "/stream", 200)
	c.Close()
	f.await(func(l *limiter) bool { return l.clients == 0 })
}

// TestOnlyCannedErrorsAreReplaced checks that output which only resembles net/http's own error responses is
// left unchanged.
func TestOnlyCannedErrorsAreReplaced(t *testing.T) {
	for _, text := range []string{"", "H", "HTTP/1.1 ", "HTTP/1.1 400\r\n", "HTTP/1.1 200 OK" + string(cannedHeaders),
		"HTTP/1.1 400 Bad Request\r\nDate: x" + string(cannedHeaders)} {
		if f := cannedError([]byte(text)); f != nil {
			t.Errorf("%q: %v", text, f)
		}
	}
}

// fullConn always has something to read.
type fullConn struct{ net.Conn }

func (fullConn) Read(b []byte) (int, error) { return len(b), nil }

// TestReadsDoNotAllocate checks that conn.Read does not allocate, because it is called several times for
// every request.
func TestReadsDoNotAllocate(t *testing.T) {
	c, b := &conn{Conn: fullConn{}}, make([]byte, 4096)
	allocs := testing.AllocsPerRun(100, func() {
		if _, err := c.Read(b); err != nil {
			t.Error(err)
		}
	})
	if allocs > 0 {
		t.Errorf("a read allocates %v times", allocs)
	}
}

// TestManyHeaders checks that only the size of a request's header is limited, and not the number of its lines.
func TestManyHeaders(t *testing.T) {
	t.Parallel()
	c := newFixture(t, 0, 1).dial()
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\n"+strings.Repeat("Cookie: a=b\r\n", 2000)+"\r\n")
	if res, err := http.ReadResponse(c.r, nil); err != nil || res.StatusCode != http.StatusOK {
		t.Errorf("got %+v, %v; want status 200", res, err)
	}
}

// TestResponsesTakeTurns checks that an urgent response does not hold up the other responses of an HTTP/2 connection.
func TestResponsesTakeTurns(t *testing.T) {
	t.Parallel()
	c := newFixture(t, 0, 1).dial()
	io.WriteString(c, preface)
	framer := http2.NewFramer(c, c.r)
	const urgent, other = 1, 3 // the ids of the streams
	received := map[uint32]uint32{}
	// receive sets the window of all streams, and reads frames until done returns true.
	receive := func(window uint32, done func() bool) {
		framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: window})
		for !done() {
			frame, err := framer.ReadFrame()
			if err != nil {
				t.Fatal(err)
			}
			if header := frame.Header(); header.Type == http2.FrameData {
				received[header.StreamID] += header.Length
				framer.WriteWindowUpdate(0, header.Length)
			}
		}
	}
	framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0})
	requestLarge(framer, urgent, "u=0")
	requestLarge(framer, other, "u=7")
	// The first byte of a response shows that the rest is waiting to be sent.
	receive(1, func() bool { return len(received) == 2 })
	receive(largeBody, func() bool { return received[urgent] == largeBody })
	if received[other] < largeBody/4 {
		t.Errorf("when the urgent response ends, the other response has sent %d of %d bytes", received[other], largeBody)
	}
}

// requestLarge sends a request for /large with a priority of RFC 9218.
func requestLarge(framer *http2.Framer, stream uint32, priority string) {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, field := range []hpack.HeaderField{
		{Name: ":method", Value: "GET"}, {Name: ":scheme", Value: "http"}, {Name: ":authority", Value: "x"},
		{Name: ":path", Value: "/large"}, {Name: "priority", Value: priority},
	} {
		encoder.WriteField(field)
	}
	framer.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
}

// TestWindows checks the flow-control windows that a small node announces over HTTP/2. It is not parallel, because it
// sets the memory limit of the process.
func TestWindows(t *testing.T) {
	const (
		settings, windowUpdate = 4, 8 // types of frames
		initialWindowSetting   = 4
		defaultWindow          = 1<<16 - 1
		upload, roundTrips     = 15_000_000, 60
	)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(128 << 20))
	c := newFixture(t, 0, 1).dial()
	io.WriteString(c, preface)
	read := func(n int) []byte {
		b := make([]byte, n)
		if _, err := io.ReadFull(c.r, b); err != nil {
			t.Fatalf("the server has not announced its windows: %v", err)
		}
		return b
	}
	var stream, connection uint32
	for connection == 0 {
		header := read(9)
		payload := read(int(binary.BigEndian.Uint32(header) >> 8))
		switch header[3] {
		case settings:
			for setting := range slices.Chunk(payload, 6) {
				if binary.BigEndian.Uint16(setting) == initialWindowSetting {
					stream = binary.BigEndian.Uint32(setting[2:])
				}
			}
		case windowUpdate:
			connection = defaultWindow + binary.BigEndian.Uint32(payload)
		}
	}
	if stream*roundTrips < upload {
		t.Errorf("with a window of %d bytes, an upload of 15 MB takes more than %d round trips", stream, roundTrips)
	}
	if connection < maxStreams*stream {
		t.Errorf("the connection's window of %d bytes does not cover %d streams of %d bytes", connection, maxStreams, stream)
	}
}
