package peer

import (
	"bufio"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Handler answers the calls of one method. from is the id of the calling node. ctx ends with
// the caller's deadline, or with the connection. The handler may keep req, but must not
// change its reply afterwards.
type Handler func(ctx context.Context, from string, req []byte) ([]byte, error)

// Each connection has a window that limits the total size of the requests being handled. A request counts
// as at least minCallWeight bytes, which limits the number of requests too. While the window is full, no
// more requests are read.
const (
	windowBytes   = 64 << 20
	windowCalls   = 256
	minCallWeight = windowBytes / windowCalls
)

// beatsPerStall is the number of keep-alives that a server sends per stallTimeout while it is handling requests.
const beatsPerStall = 4

// replyTimeout limits a write to a peer that does not read its replies.
const replyTimeout = 30 * time.Second

// serverConn is a connection on which a peer calls this node.
type serverConn struct {
	conn     net.Conn
	from     string
	handlers *[256]Handler
	window   *semaphore.Weighted
	working  atomic.Int64 // the number of requests that are being handled
	out      *outbox
}

// serveRPC answers the requests that arrive on conn, until conn is closed or ctx ends.
func serveRPC(ctx context.Context, conn net.Conn, from string, handlers *[256]Handler, beat time.Duration) {
	s := &serverConn{
		conn: conn, from: from, handlers: handlers,
		window: semaphore.NewWeighted(windowBytes), out: newOutbox(),
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		w := &writer{
			out: s.out, conn: conn, timeout: replyTimeout, written: s.release,
			beat: func() bool { return s.working.Load() > 0 }, interval: beat,
		}
		_ = w.run() // The connection is closed whatever the error was.
		cancel()
		_ = conn.Close()
	})
	s.read(ctx, &wg)
	cancel()
	s.out.close()
	_ = conn.Close()
	wg.Wait()
}

// read starts a goroutine for each request. It returns when the connection ends or sends
// invalid data.
func (s *serverConn) read(ctx context.Context, wg *sync.WaitGroup) {
	r := bufio.NewReaderSize(s.conn, 64<<10)
	for {
		f, err := readFrameHead(r)
		if err != nil {
			return
		}
		weight := int64(max(f.length, minCallWeight))
		if s.window.Acquire(ctx, weight) != nil {
			return
		}
		s.working.Add(1)
		payload, err := f.readPayload(r)
		if err != nil {
			return
		}
		wg.Go(func() { s.answer(ctx, f, weight, payload) })
	}
}

// answer runs the handler for request f and queues the reply. weight is the amount that the request has acquired
// from the semaphore s.window, and is released when the reply is written.
func (s *serverConn) answer(ctx context.Context, f frame, weight int64, payload []byte) {
	if f.budget > 0 {
		limited, cancel := context.WithTimeout(ctx, time.Duration(f.budget)*time.Millisecond)
		defer cancel()
		ctx = limited
	}
	reply := &outgoing{seq: f.seq, code: replyOK, weight: weight}
	var err error
	if h := s.handlers[f.code]; h != nil {
		reply.payload, err = h(ctx, s.from, payload)
	} else {
		err = fault.New(fault.NotEnabled, "this node does not know method %d", f.code)
	}
	if err == nil && len(reply.payload) > MaxMessageBytes {
		err = errFrameTooBig
	}
	if err != nil {
		reply.code, reply.payload = replyFault, encodeFault(err)
	}
	s.out.put(reply, 0)
}

func (s *serverConn) release(f *outgoing) {
	if f.weight > 0 {
		s.working.Add(-1)
		s.window.Release(f.weight)
	}
}
