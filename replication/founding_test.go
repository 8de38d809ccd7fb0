package replication

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/identity"
)

// TestWipedNodeComesBack checks that a node whose data was wiped is a non-voter until it has caught up, and
// is then promoted again.
func TestWipedNodeComesBack(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		for i := range 5 {
			propose(t, c.follower(), fmt.Sprint(i))
		}
		victim := c.follower()
		c.stop(victim.id)
		if err := os.RemoveAll(victim.dir); err != nil {
			t.Fatal(err)
		}
		c.start(victim.id, nil)
		testenv.Eventually(t, "the wiped node votes again", func() bool { s := victim.Status(); return s.Voter && s.Confirmed })
		if victim.identity.Start().Boot < 2 {
			t.Fatalf("boot number %d: the cluster saw a higher one", victim.identity.Start().Boot)
		}
		propose(t, victim, "after")
		c.sameTapes(6)
	})
}

// TestRestartWhileRejoining checks that a rejoining node regains its vote even if it restarts before it has
// caught up.
func TestRestartWhileRejoining(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		victim := c.follower()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		testenv.Eventually(t, "the start is confirmed", func() bool { return victim.Status().Settled })
		must(t, victim.identity.Renew(0, 0, 0))
		must(t, c.leader().Members.Add(ctx, victim.id, victim.addr, false))
		c.stop(victim.id)
		c.start(victim.id, nil)
		testenv.Eventually(t, "the node votes again", func() bool { s := victim.Status(); return s.Settled && s.Voter })
	})
}

// TestRenewedNodeIsNoCopy wipes a node's data directory and lets the node rejoin. The other nodes then learn of a
// high boot number from before the wipe. A boot number that goes backwards normally means that a node runs on an
// old copy of its directory, but the wiped node must still be accepted.
func TestRenewedNodeIsNoCopy(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		victim := c.follower()
		c.stop(victim.id)
		last := c.leader().identity.State().Peers[victim.id]
		must(t, os.RemoveAll(victim.dir))
		c.start(victim.id, nil)
		testenv.Eventually(t, "the node votes again", func() bool { s := victim.Status(); return s.Voter && s.Confirmed })
		for id, n := range c.nodes {
			if id != victim.id {
				_, err := n.identity.Observe(victim.id, identity.Start{Boot: last.Boot + 100, Nonce: last.Nonce}, nil)
				must(t, err)
			}
		}
		victim.Gossip.Round() // The peers must accept the renewed boot number in this round.
		if !victim.Status().Confirmed {
			t.Error("the rejoined node was taken for an old copy")
		}
	})
}

// expectWaits waits until the Status.Waits of a node contains why.
func expectWaits(t *testing.T, n *testNode, why string) {
	t.Helper()
	testenv.Eventually(t, n.id+" to say: "+why, func() bool { return strings.Contains(n.Status().Waits, why) })
}

// TestNothingIsFoundedBesideData replaces two of three machines while the third, which has the only
// remaining data, is down. The two empty nodes are a majority, but must not found an empty cluster. The old
// cluster resumes once a second node has its data directory back.
func TestNothingIsFoundedBesideData(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		c.sameTapes(1)
		survivor := c.leader()
		var replaced []*testNode
		for id, n := range c.nodes {
			c.stop(id)
			if n != survivor {
				must(t, os.Rename(n.dir, n.dir+".old"))
				replaced = append(replaced, n)
			}
		}
		for _, n := range replaced {
			c.start(n.id, nil)
		}
		for _, n := range replaced {
			expectWaits(t, n, survivor.id+" does not answer")
		}
		c.start(survivor.id, nil)
		for _, n := range replaced {
			expectWaits(t, n, survivor.id+" has the data of a cluster")
			if n.Status().Cluster != "" {
				t.Fatal("a second cluster was founded")
			}
		}
		found := replaced[0]
		c.stop(found.id)
		must(t, os.RemoveAll(found.dir))
		must(t, os.Rename(found.dir+".old", found.dir))
		c.start(found.id, nil)
		testenv.Eventually(t, "the other to vote again", func() bool { return replaced[1].Status().Settled })
		propose(t, replaced[1], "2")
		c.sameTapes(2)
	})
}

// TestFounderThatWasFirst lets n1 write the initial configuration while the other founders are down, and then stops
// n1. When all founders start, n1 must still count as a node without data, so that they can found the cluster.
func TestFounderThatWasFirst(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		first := c.start("n1", nil)
		must(t, first.raft.Roster.Bootstrap(c.peers))
		c.stop("n1")
		for id := range c.nodes {
			c.start(id, nil)
		}
		propose(t, c.follower(), "1")
		c.sameTapes(1)
	})
}

// TestFounderJoinsBeforeItKnowsTheCluster restarts a founder with Join instead of Peers while its log holds
// only the initial configuration.
func TestFounderJoinsBeforeItKnowsTheCluster(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		for id := range c.nodes {
			n := c.start(id, nil)
			must(t, n.raft.Roster.Bootstrap(c.peers))
			must(t, n.identity.SetFresh(false))
			c.stop(id)
		}
		c.start("n1", nil)
		propose(t, c.start("n2", nil), "1")
		n3 := c.start("n3", func(cfg *Config) { cfg.Cluster.Peers, cfg.Cluster.Join = nil, []string{c.peers[0].Address} })
		testenv.Eventually(t, "n3 votes", func() bool { s := n3.Status(); return s.Settled && s.Cluster != "" })
		c.sameTapes(1)
	})
}

// TestFoundersAgreeOnTheList checks that nodes wait while their lists of founders differ, because they
// would otherwise found separate clusters.
func TestFoundersAgreeOnTheList(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.start("n3", nil)
		shortList := func(cfg *Config) { cfg.Cluster.Peers = c.peers[:2] }
		c.start("n1", shortList)
		expectWaits(t, c.nodes["n3"], "n1 has another list")
		// With the short list, n1 and n2 found a cluster on their own, and n3 then joins it.
		c.start("n2", shortList)
		testenv.Eventually(t, "n3 to be a voter", func() bool { return c.nodes["n3"].Status().Settled })
		propose(t, c.nodes["n3"], "1")
		c.sameTapes(1)
	})
}

// TestOlderCopyIsNotTrusted checks that a node whose data directory was replaced by an older copy must
// rejoin before it votes.
func TestOlderCopyIsNotTrusted(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.follower(), "1")
		victim := c.follower()
		c.stop(victim.id)
		older := filepath.Join(t.TempDir(), "older")
		if err := os.CopyFS(older, os.DirFS(victim.dir)); err != nil {
			t.Fatal(err)
		}
		c.start(victim.id, nil)
		propose(t, victim, "2")
		testenv.Eventually(t, "the start is confirmed", func() bool { return victim.Status().Confirmed })
		boot := victim.identity.Start().Boot
		c.stop(victim.id)
		if err := os.RemoveAll(victim.dir); err != nil {
			t.Fatal(err)
		}
		if err := os.CopyFS(victim.dir, os.DirFS(older)); err != nil {
			t.Fatal(err)
		}
		c.start(victim.id, nil)
		testenv.Eventually(t, "the older copy was noticed and admitted anew", func() bool {
			s := victim.Status()
			return s.Voter && s.Confirmed && victim.identity.Start().Boot > boot
		})
		propose(t, victim, "3")
		c.sameTapes(3)
	})
}
