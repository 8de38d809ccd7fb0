package replication

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestJoinAndRemove(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.follower(), "1")
		c.nodes["n4"] = &testNode{id: "n4", addr: freeAddr(t), dir: filepath.Join(t.TempDir(), "n4")}
		n4 := c.start("n4", func(cfg *Config) {
			cfg.Cluster.Peers, cfg.Cluster.Join = nil, []string{c.follower().addr}
		})
		testenv.Eventually(t, "n4 votes", func() bool { return n4.Status().Voter })
		propose(t, n4, "2")
		c.sameTapes(2)

		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := c.follower().Members.Remove(ctx, "n4"); err != nil {
			t.Fatal(err)
		}
		testenv.Eventually(t, "n4 is gone", func() bool { return len(c.leader().Members.List(ctx)) == 3 })
		if err := c.follower().Members.Remove(ctx, "n4"); err == nil {
			t.Fatal("a node that is no member was removed")
		}
	})
}

func TestTransferLeadership(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		old, next := c.leader(), c.follower()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := next.Members.TransferLeadership(ctx, next.id); err != nil {
			t.Fatal(err)
		}
		testenv.Eventually(t, "leadership moved", func() bool { _, ok := next.raft.Leadership.Leading(); return ok })
		propose(t, old, "2")
		c.sameTapes(2)
		if err := next.Members.TransferLeadership(ctx, "n9"); err == nil {
			t.Fatal("leadership was handed to nobody")
		}
	})
}

// TestRemovedStaysOut checks that only an operator can bring a removed node back. A restart with the old
// settings, an empty data directory or a new leader must not.
func TestRemovedStaysOut(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		join := func(cfg *Config) {
			cfg.Cluster.Peers, cfg.Cluster.Join = nil, []string{c.nodes["n1"].addr, c.nodes["n2"].addr}
		}
		c.nodes["n4"] = &testNode{id: "n4", addr: freeAddr(t), dir: filepath.Join(t.TempDir(), "n4")}
		n4 := c.start("n4", join)
		testenv.Eventually(t, "n4 votes", func() bool { return n4.Status().Settled })
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		out := func(n *testNode) {
			t.Helper()
			testenv.Eventually(t, n.id+" to know that it is out", func() bool { return n.Self.Removed() != nil })
			if _, err := n.Propose(ctx, []byte("no")); !fault.Is(err, fault.NoLeader) {
				t.Errorf("a write on %s: %v", n.id, err)
			}
			if err := n.ReadIndex(ctx); !fault.Is(err, fault.NoLeader) {
				t.Errorf("a read on %s: %v", n.id, err)
			}
			if c.leader().raft.Roster.IsMember(n.id) {
				t.Errorf("%s is a member again", n.id)
			}
		}

		// The node stays out while it keeps running, and after a restart.
		must(t, c.leader().Members.Remove(ctx, "n4"))
		out(n4)
		c.stop("n4")
		out(c.start("n4", join))

		// The node also stays out with an empty data directory and a new leader.
		must(t, c.leader().Members.TransferLeadership(ctx, ""))
		c.stop("n4")
		must(t, os.RemoveAll(n4.dir))
		out(c.start("n4", join))
		expectWaits(t, n4, "was removed")

		// The node returns when an operator adds it.
		must(t, c.leader().Members.Add(ctx, "n4", n4.addr, true))
		testenv.Eventually(t, "n4 votes again", func() bool { return n4.Status().Settled && n4.Self.Removed() == nil })
		propose(t, n4, "2")

		// Remove the founder n3 while it is down. It must stay out when it restarts with its old list of peers, but
		// return when it restarts with a join address.
		c.stop("n3")
		must(t, c.leader().Members.Remove(ctx, "n3"))
		out(c.start("n3", nil))
		c.stop("n3")
		n3 := c.start("n3", join)
		testenv.Eventually(t, "n3 votes again", func() bool { return n3.Status().Settled && n3.Self.Removed() == nil })
		propose(t, n3, "3")
		c.sameTapes(3)
	})
}

// TestOneBecomesThree restarts a single node, whose recorded address no peer can reach, with a list of
// three peers. The other two nodes must copy its data, whichever node starts first.
func TestOneBecomesThree(t *testing.T) {
	t.Parallel()
	for _, order := range [][]string{{"n1", "n2", "n3"}, {"n3", "n2", "n1"}} {
		t.Run(order[0]+" first", func(t *testing.T) {
			c := newCluster(t, 3, nil)
			alone := c.start("n1", func(cfg *Config) { cfg.Cluster.Peers, cfg.Network.Address = nil, freeAddr(t) })
			propose(t, alone, "1")
			c.stop("n1")
			for _, id := range order {
				c.start(id, nil)
			}
			for _, id := range order {
				testenv.Eventually(t, id+" votes", func() bool { s := c.nodes[id].Status(); return s.Settled && s.Voter })
			}
			c.settledAt()
			propose(t, c.follower(), "2")
			c.sameTapes(2)
		})
	}
}

// TestTwoClustersAreReported gives a common list of peers to two nodes that have each founded their own
// cluster. They must report the conflict instead of merging.
func TestTwoClustersAreReported(t *testing.T) {
	simulate(t, 2, nil, func(t *testing.T, c *testCluster) {
		for id := range c.nodes {
			propose(t, c.start(id, func(cfg *Config) { cfg.Cluster.Peers = nil }), id)
			c.stop(id)
		}
		for id := range c.nodes {
			c.start(id, nil)
		}
		for id, other := range map[string]string{"n1": "n2", "n2": "n1"} {
			n := c.nodes[id]
			testenv.Eventually(t, id+" says that "+other+" has another cluster", func() bool {
				n.Gossip.Round()
				return strings.Contains(n.Trouble(), other)
			})
			propose(t, n, "more")
		}
	})
}

// TestVoterDemotesItself checks that a voter that is restarted as a read replica is demoted, once the other
// voters have a quorum without it.
func TestVoterDemotesItself(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		replica := func(cfg *Config) {
			for _, p := range cfg.Cluster.Peers {
				if p.ID != cfg.ID {
					cfg.Cluster.Join = append(cfg.Cluster.Join, p.Address)
				}
			}
			cfg.Cluster.Peers, cfg.Cluster.NonVoter = nil, true
		}
		c.stop("n3")
		n3 := c.start("n3", replica)
		testenv.Eventually(t, "n3 is a read replica", func() bool { s := n3.Status(); return s.Settled && !s.Voter && s.Role == "non-voter" })
		propose(t, n3, "2")
		c.sameTapes(2)

		c.stop("n2")
		n2 := c.start("n2", replica)
		testenv.Eventually(t, "n2 is a read replica", func() bool { return n2.Status().Settled })
		propose(t, n2, "3")
		c.stop("n1")
		n1 := c.start("n1", replica)
		testenv.Eventually(t, "n1 keeps the last vote", func() bool { return strings.Contains(n1.Trouble(), "last voter") })
		propose(t, n1, "4")
		c.sameTapes(4)
	})
}

// TestVoteOutlastsRestart checks that a promotion or demotion by an operator holds until the node is
// started with a different setting.
func TestVoteOutlastsRestart(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		c.nodes["n4"] = &testNode{id: "n4", addr: freeAddr(t), dir: filepath.Join(t.TempDir(), "n4")}
		start := func(nonVoter, votes bool, configured *JoinSetting) {
			t.Helper()
			n4 := c.start("n4", func(cfg *Config) {
				cfg.Cluster.Peers, cfg.Cluster.Join = nil, []string{c.peers[0].Address, c.peers[1].Address}
				cfg.Cluster.NonVoter, cfg.Cluster.Configured = nonVoter, configured
				if configured != nil {
					configured.Join = cfg.Cluster.Join
				}
			})
			setting := "voter"
			if nonVoter && (configured == nil || configured.NonVoter) {
				setting = "non-voter"
			}
			testenv.Eventually(t, "n4 has what its settings ask for", func() bool {
				return n4.Status().Settled && n4.joiner.BlockedBy() == "" && n4.identity.State().Vote == setting
			})
			if got := n4.Status().Voter; got != votes {
				t.Errorf("non-voter %v: it votes: %v", nonVoter, got)
			}
		}
		restart := func(nonVoter, votes bool) {
			t.Helper()
			c.stop("n4")
			start(nonVoter, votes, nil)
		}
		say := func(votes bool) {
			t.Helper()
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			must(t, c.leader().Members.Add(ctx, "n4", c.nodes["n4"].addr, votes))
			testenv.Eventually(t, "n4 knows it", func() bool { return c.nodes["n4"].Status().Voter == votes })
		}
		restart(true, false)
		say(true)
		restart(true, true)
		say(false)
		restart(true, false)
		restart(false, true)
		say(false)
		restart(false, false)
		restart(true, false)
		restart(false, true)

		// Simulate a rebuild, in which the node loses its data and rejoins in its current role rather than
		// its configured role.
		say(false)
		c.stop("n4")
		must(t, os.RemoveAll(c.nodes["n4"].dir))
		start(true, false, &JoinSetting{NonVoter: false})
		restart(false, false)
	})
}

// TestLeaderIsRemoved asks the leader to remove itself. It must transfer its leadership first, so that no
// failover is needed, and must still answer the request.
func TestLeaderIsRemoved(t *testing.T) {
	// With this election timeout, only a transfer produces a new leader in time.
	simulate(t, 3, func(cfg *Config) { cfg.Timeouts.Heartbeat = time.Minute }, func(t *testing.T, c *testCluster) {
		c.found()
		leader := c.leader()
		propose(t, leader, "1")
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		must(t, leader.Members.Remove(ctx, leader.id))
		testenv.Eventually(t, "it knows", func() bool { return leader.Self.Removed() != nil })
		c.stop(leader.id)
		propose(t, c.follower(), "2")
		if n := len(c.leader().raft.Roster.Servers()); n != 2 {
			t.Errorf("%d members", n)
		}

		// The leader cannot be removed while the only other voter is down.
		other := c.follower()
		c.stop(other.id)
		if err := c.leader().Members.Remove(ctx, c.leader().id); !fault.Is(err, fault.InvalidArgument) {
			t.Errorf("the only voter that is up: %v", err)
		}
	})
}

// TestRemovalsAtOnce runs two removals concurrently that would together cost the quorum, although each is
// safe alone. One of them must be refused.
func TestRemovalsAtOnce(t *testing.T) {
	simulate(t, 4, func(cfg *Config) { cfg.Timeouts.Heartbeat, cfg.Timeouts.Enqueue = 2*time.Second, 2*time.Second }, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		c.sameTapes(1)
		c.stop(c.follower().id)
		leader := c.leader()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		answers := make(chan error, 2)
		for _, n := range c.nodes {
			if n != leader && n.Replica != nil {
				go func() { answers <- leader.Members.Remove(ctx, n.id) }()
			}
		}
		if first, second := <-answers, <-answers; first != nil || !fault.Is(second, fault.InvalidArgument) {
			t.Fatalf("the removals: %v; %v", first, second)
		}
		propose(t, leader, "2")
	})
}
