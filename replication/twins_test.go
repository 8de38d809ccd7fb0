package replication

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// twin prepares a second process with the id of n and an empty data directory, as c.nodes["twin"].
func (c *testCluster) twin(n *testNode, address string) (twin *testNode, start func()) {
	twin = &testNode{id: n.id, addr: address, dir: filepath.Join(c.t.TempDir(), "twin")}
	c.nodes["twin"] = twin
	return twin, func() { c.start("twin", func(cfg *Config) { cfg.ID = n.id }) }
}

// copyOf prepares a second process with the id of n, a copy of its data directory, and a different address.
func (c *testCluster) copyOf(n *testNode) (twin *testNode, start func()) {
	twin, start = c.twin(n, freeAddr(c.t))
	must(c.t, os.CopyFS(twin.dir, os.DirFS(n.dir)))
	return twin, start
}

// TestRefusedCopyStaysOut starts a second process on a copy of a member's data directory. Once the copy is refused,
// it must stay refused when the original is paused or stopped, and when the copy restarts. The copy is accepted
// only at the member's own address.
func TestRefusedCopyStaysOut(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		// Copy the leader. A copy cannot connect to its original, which has the same id, so the leader must learn
		// of the copy from the other nodes.
		n := c.leader()
		propose(t, n, "1")
		twin, start := c.copyOf(n)
		start()
		expectWaits(t, twin, "another process runs as node "+n.id)
		expectWaits(t, twin, "kissvdb restore")
		testenv.Eventually(t, "the leader warns", func() bool { return strings.Contains(n.Trouble(), "runs at "+twin.addr) })
		staysOut := func() {
			t.Helper()
			time.Sleep(20 * time.Second)
			if twin.Status().Confirmed {
				t.Fatal("the copy has become the member")
			}
		}
		n.host.Pause(true)
		staysOut()
		n.host.Pause(false)
		c.stop(n.id)
		c.stop("twin")
		start()
		staysOut()
		c.start(n.id, nil)
		propose(t, n, "2")
		testenv.Eventually(t, "the original votes", func() bool { s := n.Status(); return s.Settled && s.Voter })

		c.stop("twin")
		testenv.Eventually(t, "the warning ends", func() bool { return c.leader().Trouble() == "" })
		c.stop(n.id)
		twin.addr = n.addr
		start()
		c.expectMembers("n1", "n2", "n3")
		c.sameTapes(2)
	})
}

// TestCopyDuringPause checks that a process on a copy of a member's data directory cannot take the member's place
// while the original process is only briefly paused.
func TestCopyDuringPause(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		n := c.follower()
		propose(t, n, "1")
		twin, start := c.copyOf(n)
		n.host.Pause(true)
		start()
		time.Sleep(3 * time.Second)
		if twin.Status().Confirmed {
			t.Fatal("the copy has become the member")
		}
		n.host.Pause(false)
		testenv.Eventually(t, "the copy is refused", twin.Self.IsCopy)
		propose(t, n, "2")
	})
}

// TestOriginalOutlastsItsCopy freezes a node for so long that a process on a copy of its data directory takes its
// place. The original must stop voting, and rejoin once the copy has stopped.
func TestOriginalOutlastsItsCopy(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		n := c.follower()
		propose(t, n, "1")
		twin, start := c.copyOf(n)
		n.host.Pause(true)
		start()
		testenv.Eventually(t, "the copy votes", func() bool { s := twin.Status(); return s.Settled && s.Voter })
		n.host.Pause(false)
		expectWaits(t, n, "once the other has ended")
		if n.Status().Confirmed {
			t.Error("two processes vote as one node")
		}
		c.stop("twin")
		c.expectMembers("n1", "n2", "n3")
		propose(t, n, "2")
	})
}

// TestLeaderIsReplacedWhileItRuns gives the leader's address to an empty replacement node, while the leader
// keeps running and its existing connections still work.
func TestLeaderIsReplacedWhileItRuns(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		old, follower := c.leader(), c.follower()
		propose(t, old, "1")
		old.host.Unlisten(old.addr)
		twin, start := c.twin(old, old.addr)
		start()
		c.stop(follower.id)
		c.start(follower.id, nil)
		testenv.Eventually(t, "the replacement votes", func() bool {
			s := twin.Status()
			if old.Status().Leads && strings.Contains(s.Waits, "restore") {
				t.Fatal(s.Waits)
			}
			return s.Settled && s.Voter
		})
		propose(t, follower, "2")
		propose(t, twin, "3")
		if s := old.Status(); s.Confirmed || s.Leads {
			t.Errorf("the old process: %+v", s)
		}
	})
}
