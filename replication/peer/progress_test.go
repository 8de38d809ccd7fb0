package peer

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// TestRequestFailsOnlyWhenItStalls writes to a peer that reads slowly for a minute and then stops reading. The
// write must time out only after the peer has stopped.
func TestRequestFailsOnlyWhenItStalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const parts = 30
		near, far := net.Pipe()
		defer far.Close()
		go func() {
			for range parts {
				<-time.After(2 * time.Second)
				_, _ = io.CopyN(io.Discard, far, progressBytes)
			}
		}()
		c, began := &progressConn{Conn: near}, time.Now()
		must(t, c.SetDeadline(began.Add(5*time.Second)))
		n, err := c.Write(make([]byte, (parts+1)*progressBytes))
		if took := time.Since(began); n != parts*progressBytes || !errors.Is(err, os.ErrDeadlineExceeded) || took > 97*time.Second {
			t.Errorf("%d bytes were written in %v: %v", n, took, err)
		}
	})
}
