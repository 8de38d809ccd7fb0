package replication

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failover"
)

// longTimeout sets an election timeout that is longer than any test waits. An election in such a test must
// therefore come from failure detection, not from the timeout.
func longTimeout(cfg *Config) { cfg.Timeouts.Heartbeat = time.Minute }

// TestCrashedLeadersAreReplaced crashes two successive leaders in a cluster of five, and one leader in a
// cluster of four. Each must be replaced long before the election timeout.
func TestCrashedLeadersAreReplaced(t *testing.T) {
	t.Parallel()
	for _, size := range []int{5, 4} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			c := startCluster(t, size, longTimeout)
			propose(t, c.leader(), "0")
			losses := (size - 1) / 2
			for i := range losses {
				c.crash(c.leader().id)
				propose(t, c.follower(), fmt.Sprint(i+1))
			}
			c.sameTapes(losses + 1)
		})
	}
}

// TestRestartedLeaderIsReplaced restarts the leader before any follower has probed its port. The followers
// must learn from the new process that it no longer leads.
func TestRestartedLeaderIsReplaced(t *testing.T) {
	simulate(t, 3, longTimeout, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.follower(), "1")
		leader := c.leader()
		c.crash(leader.id)
		c.start(leader.id, nil)
		propose(t, leader, "2")
		c.sameTapes(2)
	})
}

// TestNonVoterNeverLeads checks that a non-voter does not become the leader, although it has the same log
// and the same view of the leader as the voters.
func TestNonVoterNeverLeads(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, longTimeout)
	propose(t, c.leader(), "1")
	// The id n0 sorts first, so this node would win a tie between equal logs.
	c.nodes["n0"] = &testNode{id: "n0", addr: freeAddr(t), dir: filepath.Join(t.TempDir(), "n0")}
	n0 := c.start("n0", func(cfg *Config) {
		cfg.Cluster.Peers, cfg.Cluster.Join, cfg.Cluster.NonVoter = nil, []string{c.leader().addr}, true
	})
	testenv.Eventually(t, "n0 follows", func() bool { return n0.Status().Confirmed && len(n0.tape.records(t)) == 1 })
	lost := c.leader()
	c.crash(lost.id)
	testenv.Eventually(t, "n0 sees that nobody leads", func() bool {
		s, err := n0.monitor.ServeView(t.Context(), "", failover.Query{Leader: lost.id})
		return err == nil && s.Leaderless
	})
	if n0.monitor.CanStand() {
		t.Error("a non-voter would stand")
	}
	c.start(lost.id, nil)
	propose(t, n0, "2")
	if s := n0.Status(); s.Role != "non-voter" {
		t.Errorf("n0 is a %s", s.Role)
	}
	c.sameTapes(2)
}

// elections returns how many terms have begun after the given term.
func (c *testCluster) elections(since uint64) uint64 {
	return c.leader().raft.CurrentTerm() - since
}

// TestBrokenConnectionsMakeNoElection checks that flapping links and restarting followers do not cause an
// election.
func TestBrokenConnectionsMakeNoElection(t *testing.T) {
	simulate(t, 3, longTimeout, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "0")
		leader := c.leader()
		term := leader.raft.CurrentTerm()
		const rounds = 20
		for i := range rounds {
			for _, n := range c.nodes {
				for id := range c.nodes {
					if n == leader || id == leader.id {
						n.port.Disconnect(id)
					}
				}
			}
			propose(t, c.follower(), fmt.Sprint(i+1))
		}
		follower := c.follower()
		c.crash(follower.id)
		propose(t, leader, "down")
		c.start(follower.id, nil)
		propose(t, follower, "up")
		c.sameTapes(rounds + 3)
		if n := c.elections(term); n != 0 {
			t.Errorf("%d elections", n)
		}
	})
}

// TestRemovedMemberMakesNoElection checks that a removed member, which no longer hears from the leader,
// does not cause an election.
func TestRemovedMemberMakesNoElection(t *testing.T) {
	simulate(t, 4, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.follower(), "1")
		term := c.leader().raft.CurrentTerm()
		removed := c.follower()
		if err := c.leader().Members.Remove(t.Context(), removed.id); err != nil {
			t.Fatal(err)
		}
		testenv.Eventually(t, "the removed node sees nobody who leads", func() bool { return removed.monitor.View().Leaderless })
		c.stop(removed.id)
		propose(t, c.follower(), "2")
		c.sameTapes(2)
		if n := c.elections(term); n != 0 {
			t.Errorf("%d elections", n)
		}
	})
}

// TestSilentLeaderIsReplaced checks that a leader is replaced if it still runs but is cut off from the
// other nodes.
func TestSilentLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	network := newPartition()
	c := startCluster(t, 3, func(cfg *Config) {
		longTimeout(cfg)
		cfg.Network.Dial = network.dialer(cfg.Network.Address)
	})
	propose(t, c.leader(), "1")
	old, other := c.leader(), c.follower()
	network.cut(old.addr)
	propose(t, other, "2")
	network.cut("")
	c.sameTapes(2)
}

// TestFollowerThatIsCutOffMakesNoElection checks that there is no election if only one follower loses
// contact with the leader.
func TestFollowerThatIsCutOffMakesNoElection(t *testing.T) {
	t.Parallel()
	network := newPartition()
	c := startCluster(t, 3, func(cfg *Config) {
		longTimeout(cfg)
		cfg.Network.Dial = network.dialer(cfg.Network.Address)
	})
	propose(t, c.leader(), "1")
	term := c.leader().raft.CurrentTerm()
	alone := c.follower()
	network.cut(alone.addr)
	testenv.Eventually(t, "it sees that nobody leads", func() bool { return alone.monitor.View().Leaderless })
	propose(t, c.leader(), "2")
	network.cut("")
	propose(t, alone, "3")
	c.sameTapes(3)
	if n := c.elections(term); n != 0 {
		t.Errorf("%d elections", n)
	}
}

// TestLeaderProcessEnded checks that only a refused connection or an explicit answer proves that a leader
// is gone. A process that is paused or overloaded accepts connections without answering.
func TestLeaderProcessEnded(t *testing.T) {
	simulate(t, 3, longTimeout, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		n := c.follower()
		leader, _ := n.raft.Leadership.Leader()
		other := leader
		for id, o := range c.nodes {
			if id != n.id && id != leader.ID {
				other = Member{ID: id, Address: o.addr}
			}
		}
		silentAddr := freeAddr(t)
		silent, err := c.network.NewHost().Listen("tcp", silentAddr)
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		for _, tt := range []struct {
			name string
			at   Member
			gone bool
		}{
			{"leads", leader, false},
			{"answers and does not lead", other, true},
			{"somebody else's address", Member{ID: leader.ID, Address: other.Address}, true},
			{"nobody listens", Member{ID: leader.ID, Address: freeAddr(t)}, true},
			{"silence", Member{ID: leader.ID, Address: silentAddr}, false},
		} {
			if got := failover.ProcessEnded(t.Context(), n.port, tt.at); got != tt.gone {
				t.Errorf("%s: gone = %v", tt.name, got)
			}
		}
	})
}

// TestOlderLogLosesElection checks that a candidate with an outdated log is refused, and that the refusing
// node immediately starts its own election.
func TestOlderLogLosesElection(t *testing.T) {
	t.Parallel()
	var deaf atomic.Pointer[string] // the id of the node that receives no entries
	c := startCluster(t, 3, func(cfg *Config) {
		longTimeout(cfg)
		id := cfg.ID
		cfg.Disk.Full = func() bool { d := deaf.Load(); return d != nil && *d == id }
	})
	propose(t, c.follower(), "1")
	c.sameTapes(1)
	leader, lagging := c.leader(), c.follower()
	deaf.Store(&lagging.id)
	propose(t, leader, "2")
	c.crash(leader.id)
	// Make the lagging node start an election although there is a better candidate. The node must keep refusing
	// entries, because it could win once it had caught up.
	lagging.raft.Campaign(0)
	var elected string
	testenv.Eventually(t, "another leader", func() bool {
		m, known := lagging.raft.Leadership.Leader()
		elected = m.ID
		return known && elected != leader.id
	})
	if elected == lagging.id {
		t.Error("the older log leads")
	}
	deaf.Store(nil)
	propose(t, lagging, "3")
	c.sameTapes(3)
}

// TestLoserOfAnElectionTakesOver checks that the leadership can be transferred to a node that has lost the
// election for the current term.
func TestLoserOfAnElectionTakesOver(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, longTimeout)
	propose(t, c.leader(), "1")
	var loser *testNode
	testenv.Eventually(t, "somebody has lost an election", func() bool {
		old := c.leader()
		var standing sync.WaitGroup
		for _, n := range c.nodes {
			if n != old {
				standing.Go(func() { n.raft.Campaign(0) })
			}
		}
		standing.Wait()
		c.leader()
		for _, n := range c.nodes {
			if _, known := n.raft.Leadership.Leader(); known && n.raft.State() == raft.Candidate {
				loser = n
			}
		}
		return loser != nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := c.leader().Members.TransferLeadership(ctx, loser.id); err != nil {
		t.Fatal(err)
	}
	propose(t, loser, "2")
}

// TestStalledDiskLosesTheLeadership stalls the leader's disk while its heartbeats continue. The leader must
// transfer its leadership to a node with a working disk, and become a follower once it can write again.
func TestStalledDiskLosesTheLeadership(t *testing.T) {
	t.Parallel()
	var stalled atomic.Pointer[string] // the id of the node whose disk is stalled
	moves := make(chan struct{})
	c := startCluster(t, 3, func(cfg *Config) {
		id := cfg.ID
		cfg.Failpoint = beforeAppend(func() {
			if s := stalled.Load(); s != nil && *s == id {
				<-moves
			}
		})
	})
	propose(t, c.follower(), "1")
	old, other := c.leader(), c.follower()
	stalled.Store(&old.id)
	propose(t, other, "2")
	if l, _ := other.raft.Leadership.Leader(); l.ID == old.id {
		t.Error("a leader that can not write still leads")
	}
	stalled.Store(nil)
	close(moves)
	c.sameTapes(2)
}
