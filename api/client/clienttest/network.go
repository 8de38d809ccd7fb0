package clienttest

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/kissvdb/kissvdb/internal/ports"
)

// network connects the members' peer ports: real TCP over loopback, through a forwarder per
// connection that can be blocked. A cut link loses no bytes and resets no connection. As when
// packets are dropped, the bytes wait until the link is healed or an end times out.
type network struct {
	mu sync.Mutex
	// members maps peer addresses to member ids.
	members map[string]string
	cuts    map[link]bool
	// dead maps each member id to a channel that is closed when the member is killed.
	dead map[string]chan struct{}
	// The channel "changed" is closed and replaced whenever a link is cut or healed.
	changed chan struct{}
	// done is closed when the network shuts down.
	done chan struct{}
	wg   sync.WaitGroup
}

// link is one direction between two members.
type link struct{ from, to string }

func newNetwork() *network {
	return &network{
		members: map[string]string{},
		cuts:    map[link]bool{},
		dead:    map[string]chan struct{}{},
		changed: make(chan struct{}),
		done:    make(chan struct{}),
	}
}

func (n *network) join(id, address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.members[address] = id
	n.dead[id] = make(chan struct{})
}

// kill resets every connection of id and refuses new ones until revive, as the kernel does for
// a process that has exited.
func (n *network) kill(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.dead[id])
}

// revive lets a killed member dial and accept connections again.
func (n *network) revive(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-n.dead[id]:
		n.dead[id] = make(chan struct{})
	default:
	}
}

// setCut cuts or heals the links between id and all other members, in both directions.
func (n *network) setCut(id string, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, other := range n.members {
		if other != id {
			n.cuts[link{id, other}] = cut
			n.cuts[link{other, id}] = cut
		}
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *network) healAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cuts)
	close(n.changed)
	n.changed = make(chan struct{})
}

// close stops all forwarders. The members must be closed first.
func (n *network) close() {
	close(n.done)
	n.wg.Wait()
}

var errClosed = errors.New("clienttest: the connection or the network is gone")

// await blocks until l is not cut. It fails if the connection or the network is closed first.
func (n *network) await(l link, closed <-chan struct{}) error {
	for {
		n.mu.Lock()
		cut, changed := n.cuts[l], n.changed
		n.mu.Unlock()
		if !cut {
			return nil
		}
		select {
		case <-changed:
		case <-closed:
			return errClosed
		case <-n.done:
			return errClosed
		}
	}
}

// dialer returns the function with which a member dials its peers.
func (n *network) dialer(from string) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		n.mu.Lock()
		to := n.members[address]
		ends := [2]chan struct{}{n.dead[from], n.dead[to]}
		n.mu.Unlock()
		out, back := link{from, to}, link{to, from}
		if n.await(out, ctx.Done()) != nil || n.await(back, ctx.Done()) != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: errClosed}
		}
		if isClosed(ends[0]) || isClosed(ends[1]) {
			return nil, &net.OpError{Op: "dial", Net: network, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		}
		var d net.Dialer
		far, err := d.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		near, inner, err := ports.Pair()
		if err != nil {
			return nil, errors.Join(err, far.Close())
		}
		n.connect(inner, far, out, back, ends)
		return near, nil
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// connect forwards bytes between a and b until either is closed, or the member at either end
// is killed.
func (n *network) connect(a, b net.Conn, out, back link, ends [2]chan struct{}) {
	closed := make(chan struct{})
	end := sync.OnceFunc(func() {
		close(closed)
		a.Close()
		b.Close()
	})
	n.wg.Go(func() { n.forward(b, a, out, closed); end() })
	n.wg.Go(func() { n.forward(a, b, back, closed); end() })
	n.wg.Go(func() {
		select {
		case <-closed:
			return
		case <-ends[0]:
		case <-ends[1]:
		case <-n.done:
		}
		end()
	})
}

func (n *network) forward(dst, src net.Conn, l link, closed <-chan struct{}) {
	buf := make([]byte, 64<<10)
	for {
		size, err := src.Read(buf)
		if size > 0 {
			if n.await(l, closed) != nil {
				return
			}
			if _, err := dst.Write(buf[:size]); err != nil {
				return
			}
		}
		if err != nil {
			// While the link is cut, the other end must not notice that this end has closed, so wait until
			// the link is healed.
			_ = n.await(l, closed)
			return
		}
	}
}
