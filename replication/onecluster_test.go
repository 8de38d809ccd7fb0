package replication

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// wipe stops nodes, and removes their directories.
func (c *testCluster) wipe(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		c.stop(id)
		must(c.t, os.RemoveAll(c.nodes[id].dir))
	}
}

// detach crashes the node with the given id and moves its data directory away. The returned function
// crashes the node again and restarts it on the original directory.
func (c *testCluster) detach(id string) (attach func()) {
	dir := c.nodes[id].dir
	c.crash(id)
	must(c.t, os.Rename(dir, dir+".detached"))
	return func() {
		c.crash(id)
		must(c.t, os.RemoveAll(dir))
		must(c.t, os.Rename(dir+".detached", dir))
		c.start(id, nil)
	}
}

// restore stops the node with the given id, and replaces its data with the initial snapshot of a new
// cluster, as a restore from a backup does.
func (c *testCluster) restore(id string) *testNode {
	c.t.Helper()
	c.wipe(id)
	n := c.nodes[id]
	must(c.t, replay.Found(n.dir, peer.NewClusterID().String(), &tape{}, 7, slog.New(slog.DiscardHandler)))
	return n
}

// expectWithheld checks for a minute that the restored node n refuses writes. The node's explanation must contain
// each of the given texts.
func expectWithheld(t *testing.T, n *testNode, why ...string) {
	t.Helper()
	for range 60 {
		if _, err := n.Propose(t.Context(), []byte("no")); !fault.Is(err, fault.NoLeader) {
			t.Fatalf("the restored node has taken a write: %v", err)
		}
		time.Sleep(time.Second)
	}
	for _, text := range append(why, "To start this node alone") {
		if waits := n.Status().Waits; !strings.Contains(waits, text) {
			t.Errorf("it does not say %q: %s", text, waits)
		}
	}
}

// TestEmptyFoundersJoinTheirCallers wipes the founders of an elastic cluster whose four other voters still
// have a leader. The founders must rejoin that cluster instead of founding a new one.
func TestEmptyFoundersJoinTheirCallers(t *testing.T) {
	simulate(t, 3, elastic, func(t *testing.T, c *testCluster) {
		c.found()
		c.startTransient("n4", "n5", "n6", "n7")
		c.expectMembers("n1", "n2", "n3", "n4", "n5", "n6", "n7")
		propose(t, c.leader(), "1")
		c.wipe("n1", "n2", "n3")
		for _, p := range c.peers {
			c.start(p.ID, nil)
		}
		propose(t, c.nodes["n1"], "2")
		if c.nodes["n1"].Status().Cluster != c.nodes["n4"].Status().Cluster {
			t.Fatal("a second cluster was founded")
		}
		c.expectMembers("n1", "n2", "n3", "n4", "n5", "n6", "n7")
		c.sameTapes(2)
	})
}

// TestEmptyFoundersWaitForTheirCallers wipes the founders of an elastic cluster whose two other voters have
// no leader and are slow to make contact. The founders must wait until those voters stop, and then found a
// new cluster that remembers nothing of them.
func TestEmptyFoundersWaitForTheirCallers(t *testing.T) {
	simulate(t, 3, elastic, func(t *testing.T, c *testCluster) {
		c.found()
		c.startTransient("n4", "n5")
		c.expectMembers("n1", "n2", "n3", "n4", "n5")
		for id := range c.nodes {
			c.crash(id)
		}
		c.wipe("n1", "n2", "n3")
		for _, p := range c.peers {
			c.start(p.ID, nil)
		}
		time.Sleep(4 * time.Second)
		c.startTransient("n4", "n5")
		time.Sleep(time.Minute)
		for _, p := range c.peers {
			if c.nodes[p.ID].Status().Cluster != "" {
				t.Fatal("a second cluster was founded")
			}
			expectWaits(t, c.nodes[p.ID], "n4 at "+c.nodes["n4"].addr)
		}
		c.wipe("n4", "n5")
		c.expectMembers("n1", "n2", "n3")
		propose(t, c.nodes["n1"], "1")
	})
}

// TestRestoredWaitsForItsPeers starts a restored node before its peers, which then return with the old
// cluster's data. The restored node must not accept writes.
func TestRestoredWaitsForItsPeers(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		c.stop("n2")
		c.stop("n3")
		n1 := c.restore("n1")
		c.start("n1", nil)
		expectWithheld(t, n1, "n2 does not answer", "n3 does not answer")
		c.start("n3", nil)
		c.wipe("n2")
		c.start("n2", nil)
		expectWithheld(t, n1, "another cluster is on n3")
		c.stop("n3")
		testenv.Eventually(t, "n1 takes writes", func() bool { return n1.Withheld() == nil })
		propose(t, n1, "1")
		c.expectMembers("n1", "n2")
		if missing := n1.Members.MissingVotes(); !strings.Contains(missing, "n3 has no vote") {
			t.Errorf("the warning is %q", missing)
		}
	})
}

// TestRestoredYieldsToCallers checks that n1, which was restored from a backup, refuses writes while the old
// cluster still exists. The settings of n1 list only n1, n2 and n3. n2 is empty and n3 is down, so n1 and n2 could
// form a new cluster. n1 learns of the old cluster only because the unlisted voters n4 and n5 call it.
func TestRestoredYieldsToCallers(t *testing.T) {
	simulate(t, 3, elastic, func(t *testing.T, c *testCluster) {
		c.found()
		c.startTransient("n4", "n5")
		c.expectMembers("n1", "n2", "n3", "n4", "n5")
		old := c.leader().Status().Cluster
		c.stop("n3")
		c.wipe("n2")
		n1 := c.restore("n1")
		c.start("n1", nil)
		n2 := c.start("n2", nil)
		expectWithheld(t, n1, "n4")
		c.start("n3", nil)
		testenv.Eventually(t, "n2 joins the old cluster", func() bool { s := n2.Status(); return s.Settled && s.Cluster == old })
		expectWithheld(t, n1, "n2")
	})
}

// TestRestoredAlone checks that a node that was restored from a backup accepts writes at once if it has no
// configured peers. If the node is then restarted with peers, it must accept writes without waiting for them.
func TestRestoredAlone(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		n1 := c.restore("n1")
		c.start("n1", nil)
		expectWaits(t, n1, "was restored")
		c.stop("n1")
		propose(t, c.start("n1", func(cfg *Config) { cfg.Cluster.Peers = nil }), "1")
		c.stop("n1")
		propose(t, c.start("n1", nil), "2")
	})
}

// TestVoteReturnsWithTheDirectory lets a node be demoted for starting on an empty data directory, and then
// restarts it on its original directory under a new leader. The node must regain its vote, unless an
// operator has demoted it.
func TestVoteReturnsWithTheDirectory(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		n := c.follower()
		propose(t, n, "1")
		startEmpty := func() (attach func()) {
			attach = c.detach(n.id)
			// A full disk keeps the node from catching up.
			c.start(n.id, func(cfg *Config) { cfg.Disk.Full = func() bool { return true } })
			testenv.Eventually(t, "it has joined", func() bool { return n.identity.State().Joining })
			return attach
		}
		expectWarning := func(want bool) {
			t.Helper()
			for _, other := range c.nodes {
				testenv.Eventually(t, other.id+" warns, or does not", func() bool {
					return other == n || strings.Contains(other.Members.MissingVotes(), n.id+" has no vote") == want
				})
			}
		}
		attach := startEmpty()
		expectWarning(true)
		must(t, c.leader().Members.TransferLeadership(t.Context(), ""))
		attach()
		time.Sleep(time.Second) // The node's own log lists it as a voter until the leader's entries arrive.
		c.expectMembers("n1", "n2", "n3")
		expectWarning(false)

		must(t, c.leader().Members.Add(t.Context(), n.id, n.addr, false))
		startEmpty()()
		time.Sleep(time.Minute)
		if c.leader().raft.Roster.IsVoter(n.id) {
			t.Error("it has regained a vote that an operator took")
		}
		expectWarning(false)
	})
}

// TestReturnBeforeNewsOfRemoval restarts a removed node with a new join setting. The node must rejoin even
// if its boot number is first confirmed by a voter that has not applied the removal yet.
func TestReturnBeforeNewsOfRemoval(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		n := c.follower()
		c.stop(n.id)
		leader, late := c.leader(), c.follower()
		c.stop(late.id)
		var stalled atomic.Bool
		resumed := make(chan struct{})
		c.start(late.id, func(cfg *Config) {
			cfg.Failpoint = func(p failpoint.Point) error {
				if p.Name == failpoint.BeforeApply && stalled.Load() {
					<-resumed
				}
				return nil
			}
		})
		testenv.Until(t, func() bool { return late.ReadIndex(t.Context()) == nil })
		must(t, leader.Members.TransferLeadership(t.Context(), leader.id))
		time.Sleep(time.Second)
		stalled.Store(true)
		must(t, leader.Members.Remove(t.Context(), n.id))
		c.crash(leader.id)
		c.start(n.id, func(cfg *Config) { cfg.Cluster.Peers, cfg.Cluster.Join = nil, []string{late.addr} })
		testenv.Until(t, n.Self.Confirmed)
		time.Sleep(time.Second)
		close(resumed)
		c.start(leader.id, nil)
		time.Sleep(time.Minute)
		c.expectMembers("n1", "n2", "n3")
	})
}

// TestLateNewsOfRemoval lets a removed founder rejoin. It must remain a member when a voter that has missed the
// rejoin sends it the outdated record of its removal.
func TestLateNewsOfRemoval(t *testing.T) {
	simulate(t, 5, nil, func(t *testing.T, c *testCluster) {
		c.found()
		n := c.follower()
		c.stop(n.id)
		leader, late := c.leader(), c.follower()
		must(t, leader.Members.Remove(t.Context(), n.id))
		must(t, late.ReadIndex(t.Context()))
		c.stop(late.id)
		c.start(n.id, func(cfg *Config) { cfg.Cluster.Peers, cfg.Cluster.Join = nil, []string{leader.addr} })
		testenv.Eventually(t, "it is back", func() bool { return n.Status().Settled && leader.raft.Roster.IsVoter(n.id) })
		membership := n.Self.Membership()
		// A full disk keeps this voter's log behind.
		c.start(late.id, func(cfg *Config) { cfg.Disk.Full = func() bool { return true } })
		time.Sleep(time.Minute)
		if membership.Err() != nil || !n.Status().Settled {
			t.Errorf("old news has removed it: %v", context.Cause(membership))
		}
	})
}
