package peer

import (
	"context"
	"errors"
	"sync"
	"time"
)

// After a failed dial, calls fail immediately for a backoff period, which doubles from shortestRedial up to
// longestRedial.
const (
	shortestRedial = 20 * time.Millisecond
	longestRedial  = 200 * time.Millisecond
)

// endpoint identifies a connection for calls.
type endpoint struct {
	addr  string
	id    string // the id of the expected node; empty accepts any node
	class Class
}

// remote holds the connection to an endpoint, which is dialed on demand.
type remote struct {
	mu      sync.Mutex // guards the fields below
	conn    *clientConn
	attempt *attempt // the dial in progress, or nil
	retryAt time.Time
	pause   time.Duration
	err     error // the error of the last dial
}

// attempt is a dial that any number of calls wait for.
type attempt struct {
	done chan struct{} // closed after the fields below are set
	conn *clientConn
	err  error
}

// Connect returns once there is a connection for calls to the peer at addr,
// which must be node id.
func (p *Port) Connect(ctx context.Context, addr, id string, class Class) error {
	_, err := p.connection(ctx, endpoint{addr: addr, id: id, class: class})
	return err
}

// connection returns the connection to e, and dials if there is none.
func (p *Port) connection(ctx context.Context, e endpoint) (*clientConn, error) {
	p.mu.Lock()
	r := p.remotes[e]
	if r == nil {
		r = &remote{}
		p.remotes[e] = r
	}
	p.mu.Unlock()

	a, conn, err := p.connOrAttempt(r, e)
	if a == nil {
		return conn, err
	}
	select {
	case <-a.done:
		return a.conn, a.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// connOrAttempt returns the live connection of r if there is one. Otherwise it returns a dial attempt to
// wait for, which it starts if necessary. During the backoff after a failed dial, it returns the error of
// that dial.
func (p *Port) connOrAttempt(r *remote, e endpoint) (*attempt, *clientConn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.conn != nil && r.conn.failure() == nil:
		return nil, r.conn, nil
	case r.attempt != nil:
		return r.attempt, nil, nil
	case r.err != nil && time.Now().Before(r.retryAt):
		return nil, nil, r.err
	}
	a := &attempt{done: make(chan struct{})}
	if !p.spawn(func() { p.maintain(r, e, a) }) {
		return nil, nil, errClosed
	}
	r.attempt = a
	return a, nil, nil
}

// maintain dials the connection and serves it until it ends.
func (p *Port) maintain(r *remote, e endpoint, a *attempt) {
	conn, other, err := p.dialPeer(p.ctx, kindRPC, e.addr, e.id)
	if err != nil {
		a.err = err
	} else {
		a.conn = newClientConn(conn, p.cfg.stall)
		a.conn.measured = func(roundTrip time.Duration) { p.distances.add(other.Node, roundTrip) }
	}
	r.finish(a)
	if err != nil {
		return
	}
	err = a.conn.run()
	if p.ctx.Err() == nil {
		p.log.Debug("connection to a peer ended", "peer", e.id, "address", e.addr, "error", err)
	}
}

// finish records the result of dial attempt a, updates the backoff, and wakes the calls that wait for the
// attempt.
func (r *remote) finish(a *attempt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.attempt, r.conn, r.err = nil, a.conn, a.err
	if a.err == nil {
		r.pause = 0
	} else {
		r.pause = min(max(2*r.pause, shortestRedial), longestRedial)
		r.retryAt = time.Now().Add(r.pause)
	}
	close(a.done)
}

// retryNow clears the backoff, so that the next call dials immediately.
func (r *remote) retryNow() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retryAt, r.pause = time.Time{}, 0
}

// remotesOf returns the remotes for the node with the given id. The caller must not hold the lock of any
// remote.
func (p *Port) remotesOf(id string) (known []*remote) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for e, r := range p.remotes {
		if e.id == id {
			known = append(known, r)
		}
	}
	return known
}

// Refusal returns the reason why either side refused the last handshake with the node that has the given
// id. It returns nil if the handshake was not refused.
func (p *Port) Refusal(id string) *RefusedError {
	for _, r := range p.remotesOf(id) {
		r.mu.Lock()
		err := r.err
		r.mu.Unlock()
		if refused, ok := errors.AsType[*RefusedError](err); ok {
			return refused
		}
	}
	return nil
}
