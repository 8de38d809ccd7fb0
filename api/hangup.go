package api

import (
	"context"
	"errors"
	"io"
	"os"
	"time"
)

// hangupDelay is how long a request runs before the node looks whether its client is still there.
const hangupDelay = 50 * time.Millisecond

// hangupReader reads a connection for net/http, and notices when the client has gone.
//
// For that, net/http starts to read one byte beside each handler, and interrupts the read
// afterwards. This costs a system call and several switches of goroutines, although most requests
// are answered at once. So such a read returns nothing here, and is made up for only if no other
// follows in time. Who really wants a single byte reads again, as io.Reader demands.
type hangupReader struct {
	conn io.Reader
	gone context.CancelFunc // ends the contexts of the connection's requests

	postponed bool
	timer     *time.Timer // calls watch
	watched   chan byteRead
}

// byteRead is the result of reading one byte.
type byteRead struct {
	b   [1]byte
	n   int
	err error
}

// Read implements io.Reader.
func (h *hangupReader) Read(b []byte) (int, error) {
	switch {
	case len(b) == 0:
		return 0, nil
	case h.postponed:
		h.postponed = false
		if h.timer.Stop() {
			break
		}
		if r := <-h.watched; r.n > 0 || r.err != nil {
			return copy(b, r.b[:r.n]), r.err
		}
	case cap(b) == 1:
		h.postpone()
		return 0, nil
	}
	return h.conn.Read(b)
}

func (h *hangupReader) postpone() {
	h.postponed = true
	if h.timer != nil {
		h.timer.Reset(hangupDelay)
		return
	}
	h.watched = make(chan byteRead, 1)
	h.timer = time.AfterFunc(hangupDelay, h.watch)
}

// watch waits for the next byte or the end of the connection. The next Read gets the result.
func (h *hangupReader) watch() {
	var r byteRead
	r.n, r.err = h.conn.Read(r.b[:])
	if errors.Is(r.err, os.ErrDeadlineExceeded) {
		r.err = nil // the next Read may have another deadline
	}
	if r.err != nil {
		h.gone()
	}
	h.watched <- r
}
