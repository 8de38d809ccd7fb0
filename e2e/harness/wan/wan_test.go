package wan

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/internal/ports"
)

// TestLinks sends a megabyte on each of several connections, and checks the transfer time on a simulated
// clock.
func TestLinks(t *testing.T) {
	const delay = 40 * time.Millisecond
	slow := Shape{RoundTrip: 2 * delay, BitsPerSecond: 8e6}
	data := make([]byte, 1e6)
	rand.Read(data)
	for name, c := range map[string]struct {
		shape  Shape
		routes []route
		want   time.Duration
	}{
		"the delay is paid once":      {Shape{RoundTrip: 2 * delay}, []route{{"a", "b"}}, delay},
		"the rate is limited":         {slow, []route{{"a", "b"}}, time.Second + delay},
		"connections share a link":    {slow, []route{{"a", "b"}, {"a", "b"}}, 2*time.Second + delay},
		"other links are independent": {slow, []route{{"a", "b"}, {"b", "a"}, {"a", "c"}, {"c", "b"}}, time.Second + delay},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := New(Shape{})
				defer n.Close()
				n.SetShape(c.shape)
				start := time.Now()
				var running sync.WaitGroup
				for _, r := range c.routes {
					received, dst := io.Pipe()
					running.Go(func() { n.carry(r, dst, bytes.NewReader(data)) })
					running.Go(func() {
						if got, err := io.ReadAll(received); err != nil || !bytes.Equal(got, data) {
							t.Errorf("%v: the %d bytes differ from those sent: %v", r, len(got), err)
						}
					})
				}
				running.Wait()
				if got := time.Since(start); got != c.want {
					t.Errorf("took %s, want %s", got, c.want)
				}
			})
		})
	}
}

// TestCut checks that data from and to a node that is cut off arrives only after Heal.
func TestCut(t *testing.T) {
	for r, want := range map[route]time.Duration{{"a", "b"}: time.Minute, {"b", "a"}: time.Minute, {"b", "c"}: 0} {
		synctest.Test(t, func(t *testing.T) {
			n := New(Shape{})
			defer n.Close()
			n.Cut("a")
			defer time.AfterFunc(time.Minute, func() { n.Heal("a") }).Stop()
			start := time.Now()
			received, dst := io.Pipe()
			go n.carry(r, dst, strings.NewReader("data"))
			got, err := io.ReadAll(received)
			if took := time.Since(start); err != nil || string(got) != "data" || took != want {
				t.Errorf("%v: got %q after %s, want it after %s: %v", r, got, took, want, err)
			}
		})
	}
}

func TestDialer(t *testing.T) {
	n := &Network{nodes: map[string]string{"127.0.0.1:2380": "n3"}}
	preface := "KISSPEER\x00\x01\x01\x00\x2e" + strings.Repeat("\x00", 40)
	for _, c := range []struct{ greeting, want string }{
		{preface + "\x02n1\x02n2", "n1"},
		{preface + "\x02n", ""},
		{preface, ""},
		{"GET /raft/stream HTTP/1.1\r\nX-Peerurls: http://127.0.0.1:2380\r\n\r\n", "n3"},
		{"GET /version HTTP/1.1\r\n\r\n", ""},
	} {
		if got := n.dialer([]byte(c.greeting)); got != c.want {
			t.Errorf("dialer(%q) = %q, want %q", c.greeting, got, c.want)
		}
	}
}

// TestProxy checks that the first answer on a connection takes two round trips, and that Close
// ends the connection.
func TestProxy(t *testing.T) {
	const roundTrip = 20 * time.Millisecond
	addresses := ports.Addresses(t, 2)
	echo, err := net.Listen("tcp", addresses[1])
	if err != nil {
		t.Fatal(err)
	}
	defer echo.Close()
	go func() {
		if conn, err := echo.Accept(); err == nil {
			io.Copy(conn, conn)
			conn.Close()
		}
	}()
	n := New(Shape{RoundTrip: roundTrip})
	defer n.Close()
	if err := n.Add("n1", addresses[0], addresses[1]); err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", addresses[0])
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	start := time.Now()
	io.WriteString(conn, "ping")
	answer := make([]byte, 4)
	if _, err := io.ReadFull(conn, answer); err != nil || string(answer) != "ping" {
		t.Fatalf("got %q, %v", answer, err)
	}
	if took := time.Since(start); took < 2*roundTrip {
		t.Errorf("the answer took only %s", took)
	}
	n.Close()
	if _, err := conn.Read(answer); err == nil {
		t.Error("the connection is still open")
	}
}
