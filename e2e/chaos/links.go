package main

import (
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/node"
)

// link is the state of the connections from one node to another. The zero value is a
// healthy network.
type link struct {
	// Cut holds back all data until it is cleared. The connections stay open.
	Cut bool
	// Refused makes dials fail as if nobody listened, and closes each existing connection when it is next used.
	Refused bool
	// Delay is the maximum latency. Data is never reordered.
	Delay time.Duration
	// Rate is the bandwidth in bytes per second. Zero means no limit.
	Rate int
	// Late is the maximum extra delay of a late message. Each message is late with probability 1/lateOdds.
	Late time.Duration
	// Duplicate makes each dial open a second connection, which stays silent.
	Duplicate bool
	// Generation is incremented to make the existing connections half-open: one end is closed,
	// and the other is not notified. New connections work.
	Generation int
}

const lateOdds = 8

// largestChunk is the most bytes that a link forwards with one delay.
const largestChunk = 64 << 10

// keepAlive is the time after which the system closes a half-open connection.
const keepAlive = 10 * time.Second

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// links is a proxy for the connections that a node opens to its peers.
type links struct {
	dial dialFunc
	// names maps peer addresses to node ids.
	names map[string]string
	// latency is added to the Delay of every link.
	latency time.Duration

	mu sync.Mutex
	// state maps the id of each peer to the link to that peer.
	state map[string]link
	// changed is closed and replaced whenever state changes.
	changed chan struct{}
}

func newLinks(peers []node.Peer, dial dialFunc) *links {
	l := &links{dial: dial, names: map[string]string{}, changed: make(chan struct{})}
	for _, p := range peers {
		l.names[p.Address] = p.ID
	}
	return l
}

// set replaces the state of all links.
func (l *links) set(state map[string]link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = maps.Clone(state)
	close(l.changed)
	l.changed = make(chan struct{})
}

// to returns the link to address, and a channel that is closed when it may have changed.
func (l *links) to(address string) (link, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	state := l.state[l.names[address]]
	state.Delay += l.latency
	return state, l.changed
}

// await waits until the link to address satisfies a condition. It returns false if done is
// closed first.
func (l *links) await(address string, done <-chan struct{}, condition func(link) bool) (link, bool) {
	for {
		state, changed := l.to(address)
		if condition(state) {
			return state, true
		}
		select {
		case <-changed:
		case <-done:
			return state, false
		}
	}
}

func (l link) open() bool { return !l.Cut }

// transit returns how long n bytes take to arrive.
func (l link) transit(n int) time.Duration {
	d := l.Delay/2 + rand.N(l.Delay/2+1)
	if l.Rate > 0 {
		d += time.Duration(n) * time.Second / time.Duration(l.Rate)
	}
	if l.Late > 0 && rand.IntN(lateOdds) == 0 {
		d += rand.N(l.Late)
	}
	return d
}

// dialer returns the node's dial function. pipe connects the node with the proxy.
func (l *links) dialer(pipe func() (near, far net.Conn, err error)) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		state, ok := l.await(address, ctx.Done(), link.open)
		if !ok {
			return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
		}
		if state.Refused {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		if state.Duplicate {
			l.dialIdle(ctx, network, address)
		}
		far, err := l.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		near, inner, err := pipe()
		if err != nil {
			return nil, errors.Join(err, far.Close())
		}
		r := &relay{links: l, address: address, generation: state.Generation, closed: make(chan struct{})}
		r.close = sync.OnceFunc(func() {
			close(r.closed)
			inner.Close()
			far.Close()
		})
		go r.copy(far, inner)
		go r.copy(inner, far)
		go r.halfOpen(inner, far)
		return near, nil
	}
}

// dialIdle opens a connection that sends nothing, until the peer closes it.
func (l *links) dialIdle(ctx context.Context, network, address string) {
	if idle, err := l.dial(ctx, network, address); err == nil {
		go func() {
			defer idle.Close()
			_, _ = io.Copy(io.Discard, idle)
		}()
	}
}

// relay passes one connection through a link.
type relay struct {
	links      *links
	address    string
	generation int // the link's Generation when the connection was opened
	// closed is closed by the close function.
	closed chan struct{}
	// close closes both ends of the relay.
	close func()
}

// copy forwards data in one direction, subject to the link's faults. It closes the relay when the
// connection ends.
func (r *relay) copy(to, from net.Conn) {
	buf := make([]byte, 1<<10)
	for {
		n, err := from.Read(buf)
		state, ok := r.links.await(r.address, r.closed, link.open)
		if !ok || errors.Is(err, net.ErrClosed) {
			return
		}
		if state.Refused {
			r.close()
			return
		}
		// If the link's Generation has changed since the connection was opened, the connection is
		// half-open, and its data is dropped.
		if state.Generation == r.generation {
			time.Sleep(state.transit(n))
			if _, failed := to.Write(buf[:n]); !errors.Is(failed, net.ErrClosed) {
				err = errors.Join(err, failed)
			}
		}
		if err != nil {
			r.close()
			return
		}
		if n == len(buf) && n < largestChunk {
			buf = make([]byte, 8*n)
		}
	}
}

// halfOpen simulates a half-open connection once a fault increments the link's Generation. It closes one
// end of the connection at once, and the other end only after keepAlive.
func (r *relay) halfOpen(one, other net.Conn) {
	if _, ok := r.links.await(r.address, r.closed, func(l link) bool { return l.Generation != r.generation }); !ok {
		return
	}
	if rand.IntN(2) == 0 {
		one = other
	}
	one.Close()
	select {
	case <-time.After(keepAlive):
		r.close()
	case <-r.closed:
	}
}
