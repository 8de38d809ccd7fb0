package replication

import (
	"bytes"
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

const (
	packetBytes = 16 << 10
	sendBuffer  = 4 << 20 // what Linux accepts from a writer before any of it has arrived
)

// slowConn delivers what the dialer writes at a limited rate, and after a whole round trip. The replies are small,
// and arrive at once.
type slowConn struct {
	net.Conn
	rate      int // bytes per second
	roundTrip time.Duration
	packets   chan packet
	closed    chan struct{}
	close     func()
}

type packet struct {
	data []byte
	due  time.Time
}

// slowLinks gives all connections between the nodes a bandwidth and a round trip.
func slowLinks(mbit int, roundTrip time.Duration) func(*Config) {
	return func(cfg *Config) {
		cfg.Timeouts.Heartbeat, cfg.Retention.LogBytes = 0, 128<<20
		dial := cfg.Network.Dial
		cfg.Network.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			<-time.After(roundTrip) // TCP's handshake
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			c := &slowConn{
				Conn: conn, rate: mbit * 1e6 / 8, roundTrip: roundTrip,
				packets: make(chan packet, sendBuffer/packetBytes), closed: make(chan struct{}),
			}
			c.close = sync.OnceFunc(func() { close(c.closed) })
			go c.deliver()
			return c, nil
		}
	}
}

func (c *slowConn) Write(b []byte) (int, error) {
	for data := range slices.Chunk(b, packetBytes) {
		select {
		case c.packets <- packet{bytes.Clone(data), time.Now().Add(c.roundTrip)}:
		case <-c.closed:
			return 0, net.ErrClosed
		}
	}
	return len(b), nil
}

func (c *slowConn) deliver() {
	defer c.Close()
	for {
		select {
		case p := <-c.packets:
			<-time.After(max(time.Until(p.due), time.Duration(len(p.data))*time.Second/time.Duration(c.rate)))
			if _, err := c.Conn.Write(p.data); err != nil {
				return
			}
		case <-c.closed:
			return
		}
	}
}

func (c *slowConn) Close() error {
	c.close()
	return c.Conn.Close()
}

// write appends a record of a size through the leader.
func (c *testCluster) write(size int, limit time.Duration) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	_, err := c.leader().Propose(ctx, bytes.Repeat([]byte("x"), size))
	must(c.t, err)
}

// catchUp starts a node, and requires that it applies the leader's log in time.
func (c *testCluster) catchUp(id string, limit time.Duration) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	n, want := c.start(id, nil), c.leader().Status().AppliedIndex
	if n.machine.Applied.Wait(ctx, want) != nil {
		c.t.Fatalf("after %v, %s has applied %d of %d entries", limit, id, n.Status().AppliedIndex, want)
	}
}

func TestLargeRecordOnThinLinks(t *testing.T) {
	simulate(t, 3, slowLinks(5, 20*time.Millisecond), func(_ *testing.T, c *testCluster) {
		c.found()
		c.write(8e6, 14*time.Second) // The link needs 12.8 s.
		c.write(1, time.Second)
	})
}

func TestFollowerCatchesUpOnAThinLink(t *testing.T) {
	simulate(t, 3, slowLinks(5, 20*time.Millisecond), func(_ *testing.T, c *testCluster) {
		c.found()
		away := c.follower().id
		c.stop(away)
		for range 50 {
			c.write(100e3, time.Second)
		}
		c.catchUp(away, 10*time.Second) // The link needs 8 s.
	})
}
