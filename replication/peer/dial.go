package peer

import (
	"context"
	"errors"
	"sync"
	"time"
)

// After a failed attempt to connect, calls fail at once for a while, which doubles each time.
const (
	shortestRedial = 20 * time.Millisecond
	longestRedial  = 200 * time.Millisecond
)

// endpoint identifies a connection for calls.
type endpoint struct {
	addr  string
	id    string // of the node there, "" = any
	class Class
}

// remote is the connection to an endpoint, which is dialled on demand.
type remote struct {
	mu      sync.Mutex // guards what follows
	conn    *clientConn
	attempt *attempt // in progress; may be nil
	retryAt time.Time
	pause   time.Duration
	err     error // of the last attempt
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

	a, conn, err := p.attemptOf(r, e)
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

// attemptOf returns the connection, or the attempt to dial it, or an error.
func (p *Port) attemptOf(r *remote, e endpoint) (*attempt, *clientConn, error) {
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

// finish ends an attempt.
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

// retryNow lets the next call try at once.
func (r *remote) retryNow() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retryAt, r.pause = time.Time{}, 0
}

// remotesOf returns the connections to a node. It must not be called with the lock of one.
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

// Refusal returns why the last handshake with a node was refused, by either side; nil if it was
// not.
func (p *Port) Refusal(id string) *RefusedError {
	for _, r := range p.remotesOf(id) {
		r.mu.Lock()
		err := r.err
		r.mu.Unlock()
		var refused *RefusedError
		if errors.As(err, &refused) {
			return refused
		}
	}
	return nil
}
