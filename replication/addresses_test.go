package replication

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// move assigns new addresses to stopped nodes, and updates the list of peers accordingly.
func (c *testCluster) move(to map[string]string) {
	c.peers = slices.Clone(c.peers) // Running nodes keep the old list.
	for i, p := range c.peers {
		if addr, ok := to[p.ID]; ok {
			c.peers[i].Address, c.nodes[p.ID].addr = addr, addr
		}
	}
}

// settledAt waits until raft's configuration lists every member at its current address.
func (c *testCluster) settledAt() {
	c.t.Helper()
	testenv.Eventually(c.t, "the configuration has the new addresses", func() bool {
		for _, s := range c.leader().raft.Roster.Servers() {
			if string(s.Address) != c.nodes[string(s.ID)].addr {
				return false
			}
		}
		return true
	})
}

// TestNodesMove restarts nodes at new addresses: first one node while the leader dies, then all nodes at
// once, and finally all nodes at each other's addresses.
func TestNodesMove(t *testing.T) {
	if raceDetector {
		t.Skip("raft reads a peer's name, which never changes, while it writes the new address beside it")
	}
	simulate(t, 3, longTimeout, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.follower(), "1")
		c.sameTapes(1)

		moving, lost := c.follower(), c.leader()
		c.stop(moving.id)
		c.crash(lost.id)
		c.move(map[string]string{moving.id: freeAddr(t)})
		c.start(moving.id, nil)
		propose(t, moving, "2")
		c.start(lost.id, nil)
		c.settledAt()

		everybody := func(to map[string]string) {
			t.Helper()
			for id := range c.nodes {
				c.stop(id)
			}
			c.move(to)
			for id := range c.nodes {
				c.start(id, nil)
			}
		}
		everybody(map[string]string{"n1": freeAddr(t), "n2": freeAddr(t), "n3": freeAddr(t)})
		propose(t, c.follower(), "3")
		c.settledAt()

		everybody(map[string]string{"n1": c.nodes["n2"].addr, "n2": c.nodes["n3"].addr, "n3": c.nodes["n1"].addr})
		propose(t, c.follower(), "4")
		c.settledAt()
		c.sameTapes(4)
	})
}

// TestLeaderHasSwappedItsAddress swaps the addresses of two nodes without updating any list of peers, so that they
// cannot exchange gossip messages. One of them becomes the leader, and must release its old address itself.
func TestLeaderHasSwappedItsAddress(t *testing.T) {
	if raceDetector {
		t.Skip("see TestNodesMove")
	}
	simulate(t, 3, longTimeout, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		c.sameTapes(1)
		a, b := c.nodes["n1"], c.nodes["n2"]
		c.stop("n3")
		propose(t, a, "2") // n3 misses this entry, so it cannot become the leader.
		c.crash(a.id)
		c.crash(b.id)
		a.addr, b.addr = b.addr, a.addr
		c.grow()
		propose(t, b, "3")
		c.sameTapes(3)
	})
}

// TestCopyOfARunningNode copies the data directory of a running node. The copy is refused while the
// original runs. When the copy is started in place of the original, it is recognized as outdated, although
// its boot number is higher than the number with which the original started.
func TestCopyOfARunningNode(t *testing.T) {
	anew := &logCounter{text: "joining the cluster again"}
	logged := func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(anew, nil)) }
	simulate(t, 3, logged, func(t *testing.T, c *testCluster) {
		c.found()
		victim := c.follower()
		propose(t, victim, "1")
		testenv.Eventually(t, "the start is confirmed", func() bool { return victim.Status().Confirmed })
		beside, instead := filepath.Join(t.TempDir(), "beside"), filepath.Join(t.TempDir(), "instead")
		for _, dir := range []string{beside, instead} {
			if err := os.CopyFS(dir, os.DirFS(victim.dir)); err != nil {
				t.Fatal(err)
			}
		}
		propose(t, victim, "2")

		c.nodes["twin"] = &testNode{id: victim.id, addr: freeAddr(t), dir: beside}
		twin := c.start("twin", func(cfg *Config) { cfg.ID = victim.id })
		testenv.Eventually(t, "the copy was refused", func() bool { return twin.identity.State().Lost })
		if twin.Status().Confirmed {
			t.Error("a copy votes beside the node it was made of")
		}
		c.stop("twin")
		delete(c.nodes, "twin")
		propose(t, victim, "3")
		if n := anew.count(); n != 0 {
			t.Errorf("%d nodes joined anew while all were whole", n)
		}

		c.stop(victim.id)
		victim.dir = instead
		c.start(victim.id, nil)
		testenv.Eventually(t, "the copy joined anew", func() bool { return anew.count() == 1 && victim.Status().Confirmed })
		propose(t, victim, "4")
		c.sameTapes(4)
	})
}

// TestRememberedAddressIsOutdated checks that a removed member can return at a new address, which the other
// members know only from raft's configuration.
func TestRememberedAddressIsOutdated(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		n1, n2 := c.nodes["n1"], c.nodes["n2"]
		n1.raft.Roster.Reached(n2.id, ports.Addresses(t, 1)[0])
		testenv.Eventually(t, "n1 has found n2", func() bool {
			s, _ := n1.raft.Roster.Lookup(n2.id)
			return n1.raft.Roster.Member(s).Address == n2.addr
		})
	})
}
