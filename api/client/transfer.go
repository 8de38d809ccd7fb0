package client

import (
	"io"
	"sync/atomic"
	"time"
)

// transferGrace is how long a transfer counts as moving after its last bytes. It allows for the buffers of a socket, which
// take the bytes of an upload in bursts.
const transferGrace = 5 * time.Second

// A transfer records the progress of an upload or a download. A file can fill a slow link, so that the probes of its
// node time out, and can take longer than the retry period. The methods accept nil, which stands for any other request.
type transfer struct {
	// moved is when the current attempt has last sent or received a part of the file, or nil.
	moved atomic.Pointer[time.Time]
}

// watch returns a body whose reads count as progress.
func (t *transfer) watch(body io.ReadCloser) io.ReadCloser {
	if t == nil {
		return body
	}
	return &watchedBody{body, t}
}

// moving reports whether the current attempt is making progress.
func (t *transfer) moving() bool {
	if t == nil {
		return false
	}
	moved := t.moved.Load()
	return moved != nil && time.Since(*moved) < transferGrace
}

// endAttempt returns for how long the attempt that was sent at the given time has made progress.
func (t *transfer) endAttempt(sent time.Time) time.Duration {
	if t == nil {
		return 0
	}
	moved := t.moved.Swap(nil)
	if moved == nil {
		return 0
	}
	return max(moved.Sub(sent), 0)
}

type watchedBody struct {
	io.ReadCloser
	transfer *transfer
}

// Read implements io.Reader.
func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.transfer.moved.Store(new(time.Now()))
	}
	return n, err
}
