package httpd

import (
	"context"
	"net/http"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// AwaitSent waits until the kernel has sent what was flushed to the connection of r so far, or until ctx ends. It
// returns at once on systems other than Linux.
//
// A handler calls it if its client may pause for long. Once the handler has returned, the connection is closed after
// idleTimeout, and the kernel soon drops the unsent bytes of a closed connection.
func AwaitSent(ctx context.Context, r *http.Request) {
	s, ok := r.Context().Value(slotKey{}).(*slot)
	if !ok {
		return
	}
	sent, unsent := sendProgress(s.conn)
	goal := sent + unsent // Other HTTP/2 streams may keep adding bytes.
	for began := time.Now(); unsent > 0 && sent < goal; sent, unsent = sendProgress(s.conn) {
		pause := min(time.Millisecond+time.Since(began)/8, time.Second)
		if !task.Sleep(ctx, pause) {
			return
		}
	}
}
