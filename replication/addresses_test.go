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

// move gives nodes that are stopped other addresses, in the list of peers too.
func (c *testCluster) move(to map[string]string) {
	c.peers = slices.Clone(c.peers) // running nodes have the old list
	for i, p := range c.peers {
		if addr, ok := to[p.ID]; ok {
			c.peers[i].Address, c.nodes[p.ID].addr = addr, addr
		}
	}
}

// settledAt waits until the configuration has every member where it is.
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

// TestNodesMove: nodes come back under other addresses, one while the leader
// dies, then all at once, then with each other's.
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

// TestLeaderHasSwappedItsAddress: two nodes swap addresses that no list of peers knows of, so they
// cannot greet each other. One of them leads, and must give up its old address itself.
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
		propose(t, a, "2") // n3 lacks it, and cannot lead
		c.crash(a.id)
		c.crash(b.id)
		a.addr, b.addr = b.addr, a.addr
		c.grow()
		propose(t, b, "3")
		c.sameTapes(3)
	})
}

// TestCopyOfARunningNode: its directory is copied while it runs. Started beside
// the node, the copy is refused; started instead of it, it is known to lack
// what was promised since, though it starts with a higher number than the
// original did.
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

// TestRememberedAddressIsOutdated: a member that was removed may return at another address, which
// the others know only from the configuration.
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
