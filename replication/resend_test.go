package replication

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/write"
)

// cutter cuts a node's outgoing connections after a number of bytes.
type cutter struct {
	read, written atomic.Int64 // the bytes that may still pass; negative means no limit
	cuts          atomic.Int64
}

func newCutter() *cutter {
	s := &cutter{}
	s.read.Store(-1)
	s.written.Store(-1)
	return s
}

func (s *cutter) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &cutConn{Conn: conn, s: s}, nil
}

type cutConn struct {
	net.Conn
	s *cutter
}

// pass subtracts n bytes from limit. It returns how many of these bytes may pass, and whether the
// connection must be cut after them. A cut removes the limit.
func (s *cutter) pass(limit *atomic.Int64, n int) (int, bool) {
	for {
		left := limit.Load()
		if left < 0 {
			return n, false
		}
		if int64(n) <= left {
			if limit.CompareAndSwap(left, left-int64(n)) {
				return n, false
			}
			continue
		}
		if limit.CompareAndSwap(left, -1) {
			s.cuts.Add(1)
			return int(left), true
		}
	}
}

func (c *cutConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	n, cut := c.s.pass(&c.s.read, n)
	if cut {
		c.Conn.Close()
		err = net.ErrClosed
	}
	return n, err
}

func (c *cutConn) Write(b []byte) (int, error) {
	n, cut := c.s.pass(&c.s.written, len(b))
	n, err := c.Conn.Write(b[:n])
	if cut {
		c.Conn.Close()
		err = net.ErrClosed
	}
	return n, err
}

// TestCutAtEveryByte cuts a follower's connection to the leader at every byte of a forwarded write and of
// its reply. The client must see no error, and the write must be applied exactly once.
func TestCutAtEveryByte(t *testing.T) {
	t.Parallel()
	cutters := map[string]*cutter{}
	c := startCluster(t, 3, func(cfg *Config) {
		cutters[cfg.ID] = newCutter()
		cfg.Network.Dial = cutters[cfg.ID].dial
	})
	n := c.follower()
	s := cutters[n.id]
	writes := 0
	write := func() {
		writes++
		propose(t, n, fmt.Sprint("write ", writes))
	}
	write()
	for i := range int64(80) {
		s.written.Store(i)
		write()
		s.written.Store(-1)
		s.read.Store(i)
		write()
		s.read.Store(-1)
	}
	t.Logf("%d writes, %d connections cut", writes, s.cuts.Load())
	if s.cuts.Load() < 60 {
		t.Errorf("only %d connections were cut", s.cuts.Load())
	}
	c.sameTapes(writes)
}

// partition is a network from which one node at a time can be cut off. That node's connections are closed,
// and new connections hang until the partition heals.
type partition struct {
	mu    sync.Mutex
	out   string        // the peer address of the node that is cut off
	moved chan struct{} // closed when out changes
	conns map[net.Conn][2]string
}

func newPartition() *partition {
	return &partition{moved: make(chan struct{}), conns: map[net.Conn][2]string{}}
}

// dialer returns the dial function for the node with the given address.
func (w *partition) dialer(from string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for w.out == from || w.out == addr {
			moved := w.moved
			w.mu.Unlock()
			select {
			case <-moved:
			case <-ctx.Done():
			}
			w.mu.Lock()
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
		}
		var d net.Dialer // Dialing over loopback is fast enough to do under the lock.
		conn, err := d.DialContext(ctx, network, addr)
		if err == nil {
			w.conns[conn] = [2]string{from, addr}
		}
		return conn, err
	}
}

// cut cuts off the node at addr, and reconnects the node that was cut off before.
func (w *partition) cut(addr string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.out = addr
	close(w.moved)
	w.moved = make(chan struct{})
	for conn, ends := range w.conns {
		if ends[0] == addr || ends[1] == addr {
			conn.Close()
			delete(w.conns, conn)
		}
	}
}

// TestWritesOutliveTheirLeaders has clients write continuously on all nodes while the leadership is
// transferred and leaders are cut off. No client may see an error, and every write must be applied exactly
// once.
func TestWritesOutliveTheirLeaders(t *testing.T) {
	t.Parallel()
	network := newPartition()
	c := startCluster(t, 3, func(cfg *Config) { cfg.Network.Dial = network.dialer(cfg.Network.Address) })
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var wg sync.WaitGroup
	var writes atomic.Int64
	for id, n := range c.nodes {
		for client := range 4 {
			wg.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					rec := fmt.Sprintf("%s-%d-%d", id, client, i)
					propose(t, n, rec)
					writes.Add(1)
				}
			})
		}
	}
	more := func() {
		before := writes.Load()
		testenv.Eventually(t, "more writes", func() bool { return writes.Load() > before+50 })
	}
	for round := range 6 {
		more()
		old := c.leader()
		if round%2 == 0 {
			network.cut(old.addr)
			testenv.Eventually(t, "another leader", func() bool {
				for _, n := range c.nodes {
					if _, ok := n.raft.Leadership.Leading(); ok && n != old {
						return true
					}
				}
				return false
			})
			network.cut("")
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, 10*time.Second)
		if err := old.Members.TransferLeadership(bounded, ""); err != nil {
			t.Log("transfer:", err)
		}
		cancel()
	}
	more()
	stop()
	wg.Wait()
	c.sameTapes(int(writes.Load()))
}

// TestWriteWithoutReachableLeader checks that a write that cannot reach a leader is definitely refused and
// never applied, even immediately after the leader became unreachable.
func TestWriteWithoutReachableLeader(t *testing.T) {
	t.Parallel()
	network := newPartition()
	c := startCluster(t, 3, func(cfg *Config) { cfg.Network.Dial = network.dialer(cfg.Network.Address) })
	propose(t, c.follower(), "before")
	n := c.follower()
	network.cut(n.addr)
	// Pick another follower if n was elected in the meantime.
	for _, leads := n.raft.Leadership.Leading(); leads; _, leads = n.raft.Leadership.Leading() {
		network.cut("")
		n = c.follower()
		network.cut(n.addr)
	}
	for i := range 20 {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
		if _, err := n.Propose(ctx, []byte("refused")); !fault.Is(err, fault.NoLeader) {
			t.Errorf("write %d: %v, want no_leader", i, err)
		}
		cancel()
	}
	network.cut("")
	propose(t, n, "after")
	c.sameTapes(2)
}

// TestUndecidedWriteOnFullDisks fills the disks while a forwarded write is in flight, so that the follower
// does not know whether the write has arrived. The leader must accept the retry, because a refusal would
// leave the outcome unknown.
func TestUndecidedWriteOnFullDisks(t *testing.T) {
	t.Parallel()
	cutters := map[string]*cutter{}
	c := startCluster(t, 3, func(cfg *Config) {
		cutters[cfg.ID] = newCutter()
		cfg.Network.Dial, cfg.Timeouts.Heartbeat = cutters[cfg.ID].dial, 10*time.Second
		cfg.Disk.Admit = func(urgency write.Urgency) error {
			if urgency > write.Growing {
				return nil
			}
			return fault.New(fault.InsufficientStorage, "only deletes")
		}
	})
	n := c.follower()
	refused := func() {
		t.Helper()
		if _, err := n.Propose(t.Context(), []byte("new")); !fault.Is(err, fault.InsufficientStorage) {
			t.Fatalf("a write that was not on its way: %v", err)
		}
	}
	refused()
	cutters[n.id].written.Store(50_000) // Cut the connection in the middle of the next write.
	if _, err := n.Propose(t.Context(), make([]byte, 100_000)); err != nil {
		t.Fatal(err)
	}
	refused()
	c.sameTapes(1)
}
