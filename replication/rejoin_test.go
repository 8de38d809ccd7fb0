package replication

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// wipeFirstNode grows a cluster from n1 alone, so that the snapshot that its leader sends names n1
// as the only voter. It returns with n1 stopped and wiped, and a record as the last entry.
func wipeFirstNode(t *testing.T, tune func(*Config)) (c *testCluster, n1 *testNode) {
	t.Helper()
	c = newCluster(t, 3, tune)
	n1 = c.start("n1", func(cfg *Config) { cfg.Cluster.Peers, cfg.Retention.TrailingLogs = nil, 1 })
	propose(t, n1, "1")
	propose(t, n1, "2")
	must(t, n1.Snapshots.Take(t.Context()))
	c.stop("n1")
	c.grow()
	c.stop("n1")
	propose(t, c.leader(), "3")
	must(t, os.RemoveAll(n1.dir))
	return c, n1
}

// grow starts all nodes, and waits until they vote.
func (c *testCluster) grow() {
	c.t.Helper()
	for id := range c.nodes {
		c.start(id, nil)
	}
	for id, n := range c.nodes {
		testenv.Eventually(c.t, id+" votes", func() bool { s := n.Status(); return s.Settled && s.Voter })
	}
}

// expectUnconfirmed waits until a node says why it waits, and fails if its start is confirmed first.
func expectUnconfirmed(t *testing.T, n *testNode, why string) {
	t.Helper()
	testenv.Eventually(t, n.id+" to say: "+why, func() bool { s := n.Status(); return s.Confirmed || strings.Contains(s.Waits, why) })
	if n.Status().Confirmed {
		t.Errorf("%s has confirmed its own start, by a stale configuration", n.id)
	}
}

// TestStaleConfigurationConfirmsNothing: a node that rejoins gets a snapshot in which it is the
// only voter. It waits for the log instead of leading, and accepts the leader that sends it.
func TestStaleConfigurationConfirmsNothing(t *testing.T) {
	t.Parallel()
	c, n1 := wipeFirstNode(t, longTimeout)
	appends := make(chan struct{})
	resume := sync.OnceFunc(func() { close(appends) })
	defer resume()
	c.start("n1", func(cfg *Config) { cfg.Failpoint = beforeAppend(func() { <-appends }) })
	testenv.Eventually(t, "n1 has the snapshot", func() bool { return len(n1.raft.Roster.Servers()) == 1 })
	expectUnconfirmed(t, n1, "has not caught up")

	leader := c.leader().preface()
	leader.Kind = peer.KindRaft
	if status := n1.admit(leader); status != peer.StatusOK {
		t.Errorf("the leader is refused: %s", status)
	}
	if t.Failed() {
		return
	}
	resume()
	testenv.Eventually(t, "n1 votes again", func() bool { s := n1.Status(); return s.Settled && s.Voter })
	propose(t, n1, "4")
	c.sameTapes(4)
}

// TestDivergentLogConfirmsNothing: an old copy has more entries than the cluster, but they were
// never committed. It waits for the leader's log like a node with a short one.
func TestDivergentLogConfirmsNothing(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		c.sameTapes(1)
		old := c.leader()
		for id := range c.nodes {
			if id != old.id {
				c.crash(id)
			}
		}
		last := old.raft.LastEntry()
		var suffix []*raft.Log
		for i := range uint64(1000) {
			suffix = append(suffix, &raft.Log{Index: last.Index + 1 + i, Term: last.Term, Type: raft.LogNoop})
		}
		must(t, old.storage.Log.StoreLogs(suffix))
		must(t, old.identity.MarkLost())
		c.crash(old.id)
		for id := range c.nodes {
			if id != old.id {
				c.start(id, nil)
			}
		}
		propose(t, c.leader(), "2")

		var receives atomic.Bool
		c.start(old.id, func(cfg *Config) {
			cfg.Failpoint = func(p failpoint.Point) error {
				if p.Name == failpoint.BeforeReceive && !receives.Load() {
					return os.ErrDeadlineExceeded
				}
				return nil
			}
		})
		testenv.Eventually(t, "it has joined", func() bool { return strings.Contains(old.joiner.BlockedBy(), "has not caught up") })
		if old.Status().Confirmed {
			t.Error("its start is confirmed, by a stale configuration")
		}
		receives.Store(true)
		testenv.Eventually(t, "it votes again", func() bool { s := old.Status(); return s.Settled && s.Voter })
		c.sameTapes(2)
	})
}

// TestOldCopyOfSoleVoter: a copy from before the cluster grew names its node as the only voter.
// The configured peers know a later start, so it joins them instead of leading.
func TestOldCopyOfSoleVoter(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		n1 := c.start("n1", func(cfg *Config) { cfg.Cluster.Peers = nil })
		propose(t, n1, "1")
		c.stop("n1")
		old := filepath.Join(t.TempDir(), "old")
		must(t, os.CopyFS(old, os.DirFS(n1.dir)))
		c.grow()
		c.stop("n1")
		propose(t, c.leader(), "2")
		n1.dir = old
		c.start("n1", nil)
		testenv.Eventually(t, "n1 is confirmed", func() bool { return n1.Status().Confirmed })
		if n1.identity.State().RenewedAt == 0 {
			t.Fatal("n1 has confirmed its own start, by a stale configuration")
		}
		propose(t, n1, "3")
		c.sameTapes(3)
	})
}

// TestLostSoleVoterIsNotConfirmed: a node that is known to be an old copy stays one, whatever
// configuration it has at its next start.
func TestLostSoleVoterIsNotConfirmed(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	n := c.leader()
	must(t, n.identity.MarkLost())
	c.crash(n.id)
	expectUnconfirmed(t, c.start(n.id, nil), "older copy")
}

// TestNoLogBeforeAdmission: a wiped node acknowledges no entries while it counts as a voter.
func TestNoLogBeforeAdmission(t *testing.T) {
	var held atomic.Bool
	simulate(t, 3, func(cfg *Config) { cfg.Cluster.AdmitMember = refuseWhile(&held) }, func(t *testing.T, c *testCluster) {
		c.found()
		held.Store(true)
		n := c.follower()
		c.wipe(n.id)
		c.start(n.id, nil)
		expectWaits(t, n, "not now")
		time.Sleep(time.Minute)
		if last := n.raft.LastIndex(); last > 0 {
			t.Errorf("it has stored %d entries as a voter", last)
		}
		held.Store(false)
		c.expectMembers("n1", "n2", "n3")
	})
}

// refuseWhile returns a Cluster.AdmitMember that refuses all nodes while held is set.
func refuseWhile(held *atomic.Bool) func([]byte) error {
	return func([]byte) error {
		if held.Load() {
			return fault.New(fault.InvalidArgument, "not now")
		}
		return nil
	}
}

// TestUnconfirmedSoleVoterIsNotElected: raft's timer lets it stand, which takes no message.
func TestUnconfirmedSoleVoterIsNotElected(t *testing.T) {
	simulate(t, 1, nil, func(t *testing.T, c *testCluster) {
		c.found()
		n := c.leader()
		term := n.raft.CurrentTerm()
		must(t, n.identity.Renew(0, math.MaxUint64, 0)) // its log never catches up
		c.stop(n.id)
		c.start(n.id, func(cfg *Config) { cfg.Timeouts.Heartbeat = 20 * time.Millisecond })
		testenv.Eventually(t, "it has stood twice", func() bool {
			if n.raft.State() == raft.Leader {
				t.Fatal("an unconfirmed node has elected itself")
			}
			return n.raft.CurrentTerm() > term+2
		})
	})
}

// TestOldCopyIsNoFounder: a node on an old copy and an empty node are no majority of blank
// founders. The old copy asks to join, and backs off while nobody leads.
func TestOldCopyIsNoFounder(t *testing.T) {
	simulate(t, 3, nil, func(t *testing.T, c *testCluster) {
		c.found()
		propose(t, c.leader(), "1")
		c.sameTapes(1)
		old, empty := c.nodes["n1"], c.nodes["n2"]
		must(t, old.identity.MarkLost())
		for id := range c.nodes {
			c.crash(id)
		}
		c.start("n3", nil) // it no longer leads
		must(t, os.RemoveAll(empty.dir))
		c.start(empty.id, nil)
		c.start(old.id, nil)
		testenv.Eventually(t, "the old copy asks to join", func() bool { return strings.HasPrefix(old.joiner.BlockedBy(), "join:") })
	})
}
