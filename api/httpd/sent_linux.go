package httpd

import (
	"crypto/tls"
	"io"
	"net"

	"golang.org/x/sys/unix"
)

// sendProgress returns how many bytes the kernel has sent on a connection, and how many it has yet to send. Both are
// zero if they are unknown.
func sendProgress(c io.Closer) (sent, unsent uint64) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return 0, 0
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0, 0
	}
	_ = raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			sent, unsent = info.Bytes_sent-info.Bytes_retrans, uint64(info.Notsent_bytes)
		}
	})
	return sent, unsent
}
