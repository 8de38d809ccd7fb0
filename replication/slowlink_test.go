package replication

import (
	"bytes"
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

const (
	packetBytes = 16 << 10
	sendBuffer  = 4 << 20 // the number of bytes that Linux buffers for a sender
)

// slowConn simulates a slow link. It delivers the dialer's writes at a limited rate, and delays them by the entire
// round-trip time. The replies are small, and are neither limited nor delayed.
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

// slowLinks returns a Config option that limits each connection between nodes to mbit megabits per second, and
// gives it the round-trip time roundTrip.
func slowLinks(mbit int, roundTrip time.Duration) func(*Config) {
	return func(cfg *Config) {
		cfg.Timeouts.Heartbeat, cfg.Retention.LogBytes = 0, 128<<20
		dial := cfg.Network.Dial
		cfg.Network.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			<-time.After(roundTrip) // Simulate the TCP handshake.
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

// write proposes a record of size bytes on the leader, and requires it to succeed within limit.
func (c *testCluster) write(size int, limit time.Duration) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	_, err := c.leader().Propose(ctx, bytes.Repeat([]byte("x"), size))
	must(c.t, err)
}

// catchUp starts the node with the given id, and requires it to apply the leader's log within limit.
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

// distantNode starts the cluster with the limits of slowLinks on only the connections from and to n1, and makes n2
// the leader.
func (c *testCluster) distantNode(mbit int, roundTrip time.Duration) {
	c.tune = func(cfg *Config) {
		near := cfg.Network.Dial
		slowLinks(mbit, roundTrip)(cfg)
		far := cfg.Network.Dial
		cfg.Network.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if cfg.ID == "n1" || address == c.peers[0].Address {
				return far(ctx, network, address)
			}
			return near(ctx, network, address)
		}
	}
	c.found()
	must(c.t, c.leader().Members.Appoint(c.t.Context(), "n2"))
}

func TestDistantFollowerKeepsUpWithSmallEntries(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.distantNode(1000, 300*time.Millisecond)
		for range 3000 {
			c.write(1, time.Second)
			<-time.After(time.Millisecond)
		}
		if lag := c.leader().Status().LastIndex - c.nodes["n1"].Status().LastIndex; lag > 1000 {
			t.Errorf("n1 is %d entries behind", lag)
		}
	})
}

func TestNearVoterSucceedsTheLeader(t *testing.T) {
	for name, end := range map[string]func(*testCluster, string){"stop": (*testCluster).stop, "crash": (*testCluster).crash} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
				c.distantNode(1000, 150*time.Millisecond)
				<-time.After(10 * time.Second)
				end(c, "n2")
				if id := c.leader().id; id != "n3" {
					t.Errorf("%s leads", id)
				}
			})
		})
	}
}

func TestElectionsOnLongLinks(t *testing.T) {
	simulate(t, 3, slowLinks(1000, 350*time.Millisecond), func(t *testing.T, c *testCluster) {
		c.found()
		chosen := c.follower()
		must(t, chosen.Members.Appoint(t.Context(), chosen.id))
		if !chosen.Members.Appointed() {
			t.Fatalf("%s is not the appointed leader", chosen.id)
		}
		<-time.After(10 * time.Second)
		term := chosen.Status().Term
		c.crash(chosen.id)
		if next := c.leader(); next.Status().Term != term+1 || next.Members.Appointed() {
			t.Errorf("after term %d: %+v", term, next.Status())
		}
	})
}

func TestEntriesGrowOnLongLinks(t *testing.T) {
	for name, through := range map[string]func(*testCluster) *testNode{"leader": (*testCluster).leader, "follower": (*testCluster).follower} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, slowLinks(1000, 80*time.Millisecond), func(t *testing.T, c *testCluster) {
				c.found()
				n, first := through(c), c.leader().Status().LastIndex
				var writers sync.WaitGroup
				for range 128 {
					writers.Go(func() { propose(t, n, strings.Repeat("x", 100e3)) })
				}
				writers.Wait()
				if entries := c.leader().Status().LastIndex - first; entries > 24 {
					t.Errorf("12.8 MB took %d entries", entries)
				}
			})
		})
	}
}

// writeAtOnce proposes n records of 100 KB at once on the leader, and returns the number of entries that they took.
func (c *testCluster) writeAtOnce(n int) uint64 {
	leader := c.leader()
	first := leader.Status().LastIndex
	var writers sync.WaitGroup
	for range n {
		writers.Go(func() { c.write(100e3, time.Minute) })
	}
	writers.Wait()
	return leader.Status().LastIndex - first
}

func TestEntriesGrowOnShortLinksOnlyIfTheyAreFastAndFitTheMemory(t *testing.T) {
	for name, link := range map[string]struct {
		mbit        int
		memory      uint64
		least, most uint64
	}{
		"fast":         {1000, 0, 12, 18},
		"thin":         {40, 0, 60, 66},
		"small memory": {1000, 256 << 20, 60, 66},
	} {
		tune := func(cfg *Config) {
			slowLinks(link.mbit, 2*time.Millisecond)(cfg)
			cfg.MemoryLimit = func() uint64 { return link.memory }
		}
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, tune, func(t *testing.T, c *testCluster) {
				c.found()
				if entries := c.writeAtOnce(128); entries < link.least || entries > link.most {
					t.Errorf("12.8 MB took %d entries", entries)
				}
			})
		})
	}
}

// TestSmallWriteWaitsForOneLargeEntry runs in simulated time, in which a large entry takes 320 ms.
func TestSmallWriteWaitsForOneLargeEntry(t *testing.T) {
	simulate(t, 3, slowLinks(5, 2*time.Millisecond), func(_ *testing.T, c *testCluster) {
		c.found()
		var large sync.WaitGroup
		large.Go(func() { c.writeAtOnce(32) })
		for range 5 {
			<-time.After(200 * time.Millisecond)
			c.write(1, 350*time.Millisecond)
		}
		large.Wait()
	})
}

func TestOverdueEntryIsReported(t *testing.T) {
	simulate(t, 3, slowLinks(5, 20*time.Millisecond), func(t *testing.T, c *testCluster) {
		c.found()
		var writer sync.WaitGroup
		writer.Go(func() { c.write(4e6, time.Minute) })
		testenv.Eventually(t, "a warning", func() bool { return strings.Contains(c.leader().Delay(), "has not been committed") })
		writer.Wait()
		if delay := c.leader().Delay(); delay != "" {
			t.Error(delay)
		}
	})
}

func TestLongCopyIsReported(t *testing.T) {
	tune := func(cfg *Config) {
		slowLinks(1, 20*time.Millisecond)(cfg)
		cfg.Retention.TrailingLogs, cfg.Cluster.Peers = 1, nil
		cfg.Cluster.Info = func() []byte { return []byte(cfg.ID) }
	}
	simulate(t, 2, tune, func(t *testing.T, c *testCluster) {
		leader := c.start("n1", nil)
		for range 30 {
			c.write(100e3, time.Minute)
		}
		must(t, leader.raft.Snapshot(t.Context()))
		joiner := c.start("n2", func(cfg *Config) { cfg.Cluster.Join = []string{leader.addr} })
		testenv.Eventually(t, "the first megabyte", func() bool { return strings.Contains(joiner.Delay(), "from the leader: 1.") })
		if m := leader.Members.List(t.Context())[1]; m.Role != "non-voter" || string(m.DisplayInfo) != "n2" {
			t.Errorf("the leader sees %+v", m)
		}
		if m, ok := joiner.Members.Copying(); !ok || m.ID != "n2" {
			t.Errorf("the node itself sees %+v", m)
		}
		testenv.Eventually(t, "a vote", func() bool { return joiner.Status().Voter && joiner.Delay() == "" })
	})
}
