package peer

import (
	"context"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// reachability lets callers wait until an unreachable peer answers again.
type reachability struct {
	port *Port

	mu      sync.Mutex // guards probers
	probers map[target]*prober
}

// target identifies the node to dial or probe. An empty id matches any node at addr.
type target struct{ addr, id string }

// prober probes one target while somebody waits for it.
type prober struct {
	target  target
	waiters int           // the number of waiting callers; guarded by reachability.mu
	back    chan struct{} // closed when the target has answered
	once    sync.Once     // ensures that prober.back is closed only once
	wake    task.Signal   // notified to send the next probe immediately
	ctx     context.Context
	cancel  context.CancelFunc
}

func newReach(p *Port) *reachability {
	return &reachability{port: p, probers: map[target]*prober{}}
}

// WaitReachable blocks until the node with the given id answers a handshake at addr. An empty id matches
// any node.
func (p *Port) WaitReachable(ctx context.Context, addr, id string) error {
	w, err := p.reach.join(target{addr: addr, id: id})
	if err != nil {
		return err
	}
	defer p.reach.leave(w)
	select {
	case <-w.back:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-p.ctx.Done():
		return errClosed
	}
}

// join adds a waiter to the prober of t, and starts the prober if none is running.
func (r *reachability) join(t target) (*prober, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.probers[t]
	if w == nil {
		w = &prober{target: t, back: make(chan struct{}), wake: task.NewSignal()}
		w.ctx, w.cancel = context.WithCancel(r.port.ctx)
		if !r.port.spawn(func() { r.probeUntilReachable(w) }) {
			w.cancel()
			return nil, errClosed
		}
		r.probers[t] = w
	}
	w.waiters++
	return w, nil
}

// leave removes a waiter from the prober w, and stops w if no waiter is left.
func (r *reachability) leave(w *prober) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w.waiters--
	if w.waiters == 0 {
		r.drop(w)
	}
}

// drop stops and unregisters the prober w. The caller must hold mu.
func (r *reachability) drop(w *prober) {
	w.cancel()
	if r.probers[w.target] == w {
		delete(r.probers, w.target)
	}
}

// probeUntilReachable sends probes until the target answers or nobody waits. An unanswered probe keeps
// running while the next probe is sent, because over a slow link all answers are late.
func (r *reachability) probeUntilReachable(w *prober) {
	for w.ctx.Err() == nil {
		began := time.Now()
		ended := make(chan struct{})
		r.port.spawn(func() {
			if _, err := r.port.Probe(w.ctx, w.target.addr, w.target.id); err == nil {
				r.answered(w)
			}
			close(ended)
		})
		select {
		case <-ended:
		case <-time.After(probeTimeout):
		case <-w.ctx.Done():
		}
		w.pause(time.Until(began.Add(probePause)))
	}
}

// answered stops the prober w and wakes its waiters, after the target has answered.
func (r *reachability) answered(w *prober) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.drop(w) // Later callers must start a new prober instead of reusing this answer.
	w.once.Do(func() { close(w.back) })
}

func (w *prober) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-w.wake:
	case <-w.ctx.Done():
	}
}

// wake makes all probers of the node with the given id send their next probe immediately.
func (r *reachability) wake(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for t, w := range r.probers {
		if t.id == id {
			w.wake.Notify()
		}
	}
}
