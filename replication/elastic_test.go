package replication

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func elastic(cfg *Config) { cfg.Cluster.Permanent = []string{"n1", "n2", "n3"} }

// startTransient starts the nodes with the given ids as transient members of an elastic cluster, which are members
// only while they run. They join the three founders. A node that has run before keeps its data directory.
func (c *testCluster) startTransient(ids ...string) {
	for _, id := range ids {
		if c.nodes[id] == nil {
			c.nodes[id] = &testNode{id: id, addr: freeAddr(c.t), dir: filepath.Join(c.t.TempDir(), id)}
		}
		c.start(id, func(cfg *Config) {
			elastic(cfg)
			cfg.Cluster.Peers, cfg.Cluster.Join = nil, []string{c.peers[0].Address, c.peers[1].Address, c.peers[2].Address}
		})
	}
}

// resignAndStop makes the given nodes resign concurrently, and stops each as soon as it has been demoted.
func (c *testCluster) resignAndStop(ids ...string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	var stopping sync.WaitGroup
	for _, id := range ids {
		stopping.Go(func() {
			if err := c.nodes[id].Resign(ctx); err != nil {
				c.t.Errorf("%s: %v", id, err)
			}
			c.stop(id)
		})
	}
	stopping.Wait()
}

// expectMembers waits until every running node lists exactly the given members, all as voters.
func (c *testCluster) expectMembers(ids ...string) {
	c.t.Helper()
	testenv.Eventually(c.t, fmt.Sprint("the members ", ids), func() bool {
		for _, n := range c.nodes {
			if n.Replica == nil {
				continue
			}
			roster := n.raft.Roster
			if !n.Status().Settled || len(roster.Servers()) != len(ids) || slices.ContainsFunc(ids, func(id string) bool { return !roster.IsVoter(id) }) {
				return false
			}
		}
		return true
	})
}

// TestElasticScaling scales a cluster from three nodes to five, back to three, and to five again. The two
// extra nodes stop simultaneously while one of them is the leader and a founder is down, so the remaining
// nodes are not a majority of five.
func TestElasticScaling(t *testing.T) {
	simulate(t, 3, elastic, func(t *testing.T, c *testCluster) {
		c.found()
		c.startTransient("n4", "n5")
		c.expectMembers("n1", "n2", "n3", "n4", "n5")
		testenv.Eventually(t, "n5 leads", func() bool { return c.nodes["n1"].Members.TransferLeadership(t.Context(), "n5") == nil })
		if err := c.nodes["n1"].Members.Remove(t.Context(), "n5"); !fault.Is(err, fault.InvalidArgument) {
			t.Errorf("the removal of a node that runs: %v", err)
		}

		c.resignAndStop("n3", "n4", "n5")
		propose(t, c.nodes["n1"], "1")
		c.expectMembers("n1", "n2", "n3")

		c.startTransient("n4", "n5")
		c.expectMembers("n1", "n2", "n3", "n4", "n5")
		propose(t, c.nodes["n4"], "2")
		c.sameTapes(2)
	})
}

// TestElasticReturnAfterCrash checks that transient nodes are removed even if they crash without resigning.
// One of them can rejoin although most voters of its last configuration stay down.
func TestElasticReturnAfterCrash(t *testing.T) {
	simulate(t, 3, elastic, func(t *testing.T, c *testCluster) {
		c.found()
		c.startTransient("n4", "n5", "n6")
		c.expectMembers("n1", "n2", "n3", "n4", "n5", "n6")
		c.crash("n4")
		c.resignAndStop("n5", "n6")
		c.expectMembers("n1", "n2", "n3")
		c.stop("n3")
		c.startTransient("n4")
		c.expectMembers("n1", "n2", "n3", "n4")
		propose(t, c.nodes["n4"], "1")
		c.sameTapes(1)
	})
}

// TestElasticSettingsDiffer checks that a running node with elastic settings undoes its removal and its
// demotion, even if the leader's settings are not elastic.
func TestElasticSettingsDiffer(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		c.startTransient("n4")
		c.expectMembers("n1", "n2", "n3", "n4")
		n4 := c.nodes["n4"]
		membership := n4.Self.Membership()
		must(t, c.nodes["n1"].Members.Remove(t.Context(), "n4"))
		testenv.Eventually(t, "n4 learns of its removal", func() bool { return membership.Err() != nil })
		c.expectMembers("n1", "n2", "n3", "n4")
		must(t, c.nodes["n1"].Members.Add(t.Context(), "n4", n4.addr, false))
		must(t, n4.ReadIndex(t.Context()))
		c.expectMembers("n1", "n2", "n3", "n4")
		propose(t, n4, "1")
	})
}
