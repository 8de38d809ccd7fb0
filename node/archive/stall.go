package archive

import (
	"context"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sys/unix"
)

// stallLimit is how long a connection to an S3 service may make no progress. A slow transfer continues,
// while a transfer that stops in the middle of an object is retried.
const stallLimit = time.Minute

// maxUnsent limits the unsent bytes in a socket's send buffer (TCP_NOTSENT_LOWAT). The kernel would otherwise
// accept megabytes at once, and the time that it takes to send them would look like a stall.
const maxUnsent = 32 << 10

// newTransport returns the default transport of the S3 library, changed so that a connection fails if it
// makes no progress for the duration limit.
func newTransport(secure bool, limit time.Duration) (*http.Transport, error) {
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: limit / 2, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			// Not every kernel has this option.
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
		})
	}}
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &stallConn{conn, limit}, nil
	}
	return transport, nil
}

// stallConn fails when it has transferred nothing for some time. Progress in one direction
// extends the deadline of both, because net/http waits for the response during an upload.
type stallConn struct {
	net.Conn
	limit time.Duration
}

func (c *stallConn) Read(b []byte) (int, error) {
	if err := c.extend(); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func (c *stallConn) Write(b []byte) (int, error) {
	if err := c.extend(); err != nil {
		return 0, err
	}
	n, err := c.Conn.Write(b)
	if err == nil {
		// This fails only if the connection is closed, which the next Read reports.
		_ = c.extend()
	}
	return n, err
}

func (c *stallConn) extend() error { return c.SetDeadline(time.Now().Add(c.limit)) }
