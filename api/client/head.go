package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// headLinger is how long a headWatch stays open after its last waiter has left, so that a caller who waits
// again soon does not need a new stream.
const headLinger = 2 * time.Second

// A head is an immutable record of which document comes first in a lock or a queue at a given offset. That
// document is the holder of the lock, or the next job of the queue.
type head struct {
	// Event holds the first document. Event.ID is empty if the lock has no holder or the queue has no next job.
	Event
	// offset is the store's offset at which the document came first. It is zero until the watch has loaded its
	// first snapshot.
	offset uint64
	// received is the local time at which the client received this state from the node.
	received time.Time
	// err is the error that ended the view, or nil while the view is running.
	err error

	// outdated is closed when a newer head replaces this one.
	outdated chan struct{}
}

// A headKey identifies a lock or a queue. Waiters with the same key share one headWatch.
type headKey struct {
	only       *endpoint
	collection string
	lock       string // name of the lock; empty for a queue
	user       string // the waiters' user, because another user may see other documents
}

func (c *Client) headKey(collection, lock string) headKey {
	return headKey{only: c.only, collection: collection, lock: lock, user: claimsOf(c.firstCredential()).user()}
}

// A headWatch uses a live view to track the holder of a lock or the next job of a queue.
type headWatch struct {
	current atomic.Pointer[head]
	// turn is a semaphore that lets only one of a queue's waiters try to claim a job at a time.
	turn    chan struct{}
	cancel  context.CancelFunc
	running sync.WaitGroup

	// waiters counts the callers that use the watch. It and linger are guarded by headWatches.mu.
	waiters int
	// linger is the timer that ends the watch once it has had no waiters for headLinger. It is nil while
	// there are waiters.
	linger *time.Timer
}

// headWatches holds the open watches of a client.
type headWatches struct {
	mu   sync.Mutex
	open map[headKey]*headWatch
	// closed is set when the client is closed. A watch then ends as soon as its last waiter leaves.
	closed bool
}

// join returns the watch for key. If none is running, it starts a watch on the documents selected by the
// "want" argument. The caller must call the returned function when it no longer needs the watch.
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

// close ends the watches that have no waiters. Every other watch ends when its last waiter leaves.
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

// run follows a live view of the selected documents. After each change, it stores the document with the
// lowest id in w.current. When the view ends, it stores the error there instead.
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

// writeGrace is how long a write to a lock or queue may continue after its caller's context has ended.
const writeGrace = 5 * time.Second

// withGrace returns a context that stays valid for a grace period (writeGrace) after ctx has ended. It is
// meant for writes that take a lock or claim a job. If such a write were interrupted, the client could hold
// the lock or job without knowing it, and other clients would have to wait for it to expire.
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

// gracedError returns err, the error of a write that ran under withGrace(ctx). If ctx has ended, the result
// also wraps ctx.Err().
func gracedError(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil || errors.Is(err, ctx.Err()) {
		return err
	}
	return fmt.Errorf("%w: %w", ctx.Err(), err)
}
