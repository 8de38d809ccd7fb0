package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// headLinger is how long the view of a head stays open without waiters, so that one who
// waits again soon needs no new stream.
const headLinger = 2 * time.Second

// A head is the first document of a selection at one offset. It is immutable.
type head struct {
	Event              // ID is empty if the selection is empty
	offset   uint64    // of the view; 0 while it is loading
	received time.Time // when the view reached this offset
	err      error     // why the view has ended; nil = it has not

	outdated chan struct{} // closed when there is a newer head
}

// A headKey identifies the waiters that can share a view.
type headKey struct {
	only       *endpoint
	collection string
	lock       string // name of the lock; empty for a queue
}

// A headWatch follows the head of a lock's waiters, or of a queue, through a live view.
type headWatch struct {
	current atomic.Pointer[head]
	turn    chan struct{} // held by the one waiter of a queue that tries to claim
	cancel  context.CancelFunc
	running sync.WaitGroup

	waiters int         // guarded by headWatches.mu, like linger
	linger  *time.Timer // ends the watch; nil while it has waiters
}

// headWatches holds the open watches of a client.
type headWatches struct {
	mu     sync.Mutex
	open   map[headKey]*headWatch
	closed bool // watches do not linger
}

// join returns the watch of key, and starts it with the selection want if necessary. The
// caller must call leave.
func (s *headWatches) join(c *Client, key headKey, want Events) (_ *headWatch, leave func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.open[key]
	if w == nil || w.current.Load().err != nil {
		ctx, cancel := context.WithCancel(context.Background())
		w = &headWatch{turn: make(chan struct{}, 1), cancel: cancel}
		w.current.Store(&head{outdated: make(chan struct{})})
		s.open[key] = w
		w.running.Go(func() { w.run(ctx, c, want) })
	}
	w.waiters++
	if w.linger != nil {
		w.linger.Stop()
		w.linger = nil
	}
	return w, func() { s.leave(key, w) }
}

// has reports whether a watch of key is open.
func (s *headWatches) has(key headKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[key] != nil
}

func (s *headWatches) leave(key headKey, w *headWatch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.waiters--
	if s.closed {
		s.endIfUnused(key, w)
	} else if w.waiters == 0 {
		w.linger = time.AfterFunc(headLinger, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.endIfUnused(key, w)
		})
	}
}

// close ends the watches without waiters. The others end with their last one.
func (s *headWatches) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for key, w := range s.open {
		s.endIfUnused(key, w)
	}
}

// endIfUnused ends w unless it has waiters. The caller holds s.mu.
func (s *headWatches) endIfUnused(key headKey, w *headWatch) {
	if w.waiters > 0 {
		return
	}
	w.cancel()
	w.running.Wait()
	if s.open[key] == w {
		delete(s.open, key)
	}
}

// run publishes the document with the lowest id after each change of the view, and
// finally the error that ends it.
func (w *headWatch) run(ctx context.Context, c *Client, want Events) {
	for view, err := range c.View(ctx, want) {
		next := &head{received: time.Now(), err: err, outdated: make(chan struct{})}
		if err == nil {
			next.offset = view.Offset
			for _, doc := range view.Keys {
				if next.ID == "" || doc.ID < next.ID {
					next.Event = doc
				}
			}
		}
		close(w.current.Swap(next).outdated)
	}
}

// writeGrace is how long a write of a lock or queue may go on after its caller has given up.
const writeGrace = 5 * time.Second

// withGrace returns a context that ends writeGrace after ctx. It is for writes that take
// something which others would have to wait for if the response were never read.
func withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	graced, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		sleep(graced, writeGrace)
		cancel()
	})
	return graced, func() {
		stop()
		cancel()
	}
}

// gracedError returns the error of a write that ran with withGrace(ctx), which also wraps
// that of ctx.
func gracedError(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil || errors.Is(err, ctx.Err()) {
		return err
	}
	return fmt.Errorf("%w: %w", ctx.Err(), err)
}
