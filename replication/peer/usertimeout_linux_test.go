package peer

import (
	"context"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// TestUserTimeout checks that TCP_USER_TIMEOUT is set on both ends of a connection, and does not prolong the
// ten seconds of the keep-alive.
func TestUserTimeout(t *testing.T) {
	cfg := Config{}.withDefaults()
	l, err := cfg.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	near, err := cfg.Dial(context.Background(), "tcp", l.Addr().String())
	must(t, err)
	defer near.Close()
	far, err := l.Accept()
	must(t, err)
	defer far.Close()
	for _, c := range []net.Conn{near, far} {
		raw, err := c.(*net.TCPConn).SyscallConn()
		must(t, err)
		must(t, raw.Control(func(fd uintptr) {
			ms, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
			if err != nil || ms != 10_000 {
				t.Errorf("%d ms, %v", ms, err)
			}
		}))
	}
}
