package simnet

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const address = "127.0.0.1:1000"

// connected runs a test with a connection from a client host to a server host.
func connected(t *testing.T, test func(t *testing.T, client, server *Host, near, far net.Conn)) {
	synctest.Test(t, func(t *testing.T) {
		var n Network
		client, server := n.NewHost(), n.NewHost()
		l, err := server.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		near, err := client.Dial(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		far, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		test(t, client, server, near, far)
	})
}

func TestKill(t *testing.T) {
	connected(t, func(t *testing.T, client, server *Host, near, far net.Conn) {
		if _, err := client.Listen("tcp", address); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a second listener: %v", err)
		}
		io.WriteString(far, "last words")
		server.Kill()
		if b, err := io.ReadAll(near); string(b) != "last words" || err != nil {
			t.Errorf("read %q, %v", b, err)
		}
		if _, err := near.Write([]byte("a")); !errors.Is(err, syscall.EPIPE) {
			t.Errorf("write: %v", err)
		}
		if _, err := client.Dial(t.Context(), "tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial: %v", err)
		}
		if _, err := server.Listen("tcp", address); !errors.Is(err, net.ErrClosed) {
			t.Errorf("a killed host listens: %v", err)
		}
	})
}

func TestPauseAndDeadline(t *testing.T) {
	connected(t, func(t *testing.T, _, server *Host, near, far net.Conn) {
		server.Pause(true)
		io.WriteString(far, "a")
		began := time.Now()
		near.SetReadDeadline(began.Add(time.Hour))
		if _, err := near.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != time.Hour {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
		near.SetReadDeadline(time.Time{})
		time.AfterFunc(time.Hour, func() { server.Pause(false) })
		if n, err := near.Read(make([]byte, 1)); n != 1 || err != nil || time.Since(began) != 2*time.Hour {
			t.Errorf("after %s: %d, %v", time.Since(began), n, err)
		}
	})
}

func TestFullReadBuffer(t *testing.T) {
	connected(t, func(t *testing.T, _, _ *Host, near, far net.Conn) {
		near.(*conn).SetReadBuffer(1)
		io.WriteString(far, "a")
		began := time.Now()
		far.SetWriteDeadline(began.Add(time.Hour))
		time.AfterFunc(time.Minute, func() { near.Read(make([]byte, 1)) })
		if _, err := io.WriteString(far, "b"); err != nil || time.Since(began) != time.Minute {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
		if _, err := io.WriteString(far, "c"); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != time.Hour {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
	})
}
