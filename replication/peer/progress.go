package peer

import (
	"net"
	"slices"
	"time"
)

const (
	// progressBytes is the size of the chunks in which large messages are written. Each completed chunk counts as
	// progress, and extends the deadline.
	progressBytes = 256 << 10

	// Written data may still be in the buffers of the kernel or of a proxy, where its progress cannot be seen. The
	// deadline allows for these buffers, which are assumed to hold at most bufferedBytes, and to drain at
	// slowestRate, in bytes per second.
	bufferedBytes = 8 << 20
	slowestRate   = 256 << 10
)

// progressConn is a connection on which raft sends requests. Raft sets one deadline for a request and its
// reply, whatever the size of the request. A progressConn extends that deadline while the request is being
// written, so that a large request on a slow link fails only if it stalls. It must be used by one goroutine
// at a time.
type progressConn struct {
	net.Conn
	timeout time.Duration // the duration that the last SetDeadline allowed; zero means no limit
	written int           // the number of bytes written since the last SetDeadline
}

// SetDeadline implements net.Conn. Each call marks the beginning of a new request.
func (c *progressConn) SetDeadline(t time.Time) error {
	c.timeout, c.written = max(time.Until(t), 0), 0
	return c.Conn.SetDeadline(t)
}

// Write implements net.Conn.
func (c *progressConn) Write(b []byte) (total int, err error) {
	for part := range slices.Chunk(b, progressBytes) {
		n, err := c.Conn.Write(part)
		total += n
		if err == nil {
			err = c.renew(n)
		}
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// renew extends the deadline after n more bytes were written. A request of less than progressBytes keeps its
// original deadline.
func (c *progressConn) renew(n int) error {
	c.written += n
	if c.timeout == 0 || c.written < progressBytes {
		return nil
	}
	draining := time.Duration(min(c.written, bufferedBytes)) * time.Second / slowestRate
	return c.Conn.SetDeadline(time.Now().Add(c.timeout + draining))
}
