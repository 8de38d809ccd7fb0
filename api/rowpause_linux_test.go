package api

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"runtime/pprof"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestLastRowsKeepTheirConnection checks that a request stays active while its last rows are in the kernel, so that
// the idle timeout cannot close its connection. It looks at all goroutines, and therefore does not run in parallel.
func TestLastRowsKeepTheirConnection(t *testing.T) {
	f := newSQLFixture(t)
	dialer := net.Dialer{ControlContext: func(_ context.Context, _, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 16<<10)
		})
	}}
	f.client = &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext}}
	waits := func() bool {
		var stacks bytes.Buffer
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
		return bytes.Contains(stacks.Bytes(), []byte("httpd.AwaitSent"))
	}
	const rows = 80 // These rows exceed the client's buffer, but fit into the server's.
	res := f.lines(t, wideRows(rows))
	testenv.Until(t, waits)
	wantLines(t, res, rows+1)

	res = f.lines(t, wideRows(rows))
	testenv.Until(t, waits)
	f.server.Drain()
	testenv.Until(t, func() bool { return !waits() })
	res.Body.Close()
}
