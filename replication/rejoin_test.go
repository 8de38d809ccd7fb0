package replication

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// wipeFirstNode grows a cluster from the single node n1, so that the leader's snapshot lists n1 as the only
// voter. When it returns, n1 is stopped and wiped, and the last log entry holds a record.
func wipeFirstNode(t *testing.T, tune func(*Config)) (c *testCluster, n1 *testNode) {
	t.Helper()
	// Later snapshots fail, so that the leader cannot take a current snapshot for n1.
	var snapshots atomic.Int32
	c = newCluster(t, 3, func(cfg *Config) {
		cfg.Failpoint = func(p failpoint.Point) error {
			if p.Name == failpoint.BeforePersist && snapshots.Add(1) > 1 {
				return syscall.ENOSPC
			}
			return nil
		}
		if tune != nil {
			tune(cfg)
		}
	})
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

// grow starts all nodes, and waits until they are voters.
func (c *testCluster) grow() {
	c.t.Helper()
	for id := range c.nodes {
		c.start(id, nil)
	}
	for id, n := range c.nodes {
		testenv.Eventually(c.t, id+" votes", func() bool { s := n.Status(); return s.Settled && s.Voter })
	}
}

// expectUnconfirmed waits until the Status.Waits of n contains why. It fails the test if n is allowed to vote
// (Status.Confirmed) before that.
func expectUnconfirmed(t *testing.T, n *testNode, why string) {
	t.Helper()
	testenv.Eventually(t, n.id+" to say: "+why, func() bool { s := n.Status(); return s.Confirmed || strings.Contains(s.Waits, why) })
	if n.Status().Confirmed {
		t.Errorf("%s has confirmed its own start, by a stale configuration", n.id)
	}
}

// TestStaleConfigurationConfirmsNothing gives a rejoining node a snapshot that lists it as the only voter.
// The node must wait for the rest of the log instead of electing itself, and must accept the leader that
// sends the log.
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

// TestDivergentLogConfirmsNothing starts a node on an old copy of its data directory. The copy's log is longer than
// the cluster's log, but ends with uncommitted entries. The node must wait for the leader's log, just like a node
// whose log is too short.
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

// TestOldCopyOfSoleVoter starts a node on a copy of its data directory from the time when the node was the only
// voter. The configured peers know a later boot number, so the node must join them instead of electing itself.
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

// TestLostSoleVoterIsNotConfirmed checks that a node that is marked as outdated stays unconfirmed after a
// restart, even as the only voter in its configuration.
func TestLostSoleVoterIsNotConfirmed(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	n := c.leader()
	must(t, n.identity.MarkLost())
	c.crash(n.id)
	expectUnconfirmed(t, c.start(n.id, nil), "older copy")
}

// TestNoLogBeforeAdmission checks that a wiped node acknowledges no entries while it still counts as a
// voter.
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

// refuseWhile returns a Cluster.AdmitMember that refuses all nodes while the given flag is true.
func refuseWhile(held *atomic.Bool) func([]byte) error {
	return func([]byte) error {
		if held.Load() {
			return fault.New(fault.InvalidArgument, "not now")
		}
		return nil
	}
}

// TestUnconfirmedSoleVoterIsNotElected checks that an unconfirmed sole voter does not win the elections
// that raft's timer starts, although it needs no message to vote for itself.
func TestUnconfirmedSoleVoterIsNotElected(t *testing.T) {
	simulate(t, 1, nil, func(t *testing.T, c *testCluster) {
		c.found()
		n := c.leader()
		term := n.raft.CurrentTerm()
		// The log never reaches this index, so the node stays unconfirmed.
		must(t, n.identity.Renew(0, math.MaxUint64, 0))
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

// TestOldCopyIsNoFounder restarts three founders: n1 with its data marked as an old copy, n2 without data, and n3
// unchanged. Although n1 and n2 are a majority, they must not count as founders without data. n1 must ask to join
// the existing cluster, and back off while there is no leader.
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
		c.start("n3", nil) // After the restart, n3 is no longer the leader.
		must(t, os.RemoveAll(empty.dir))
		c.start(empty.id, nil)
		c.start(old.id, nil)
		testenv.Eventually(t, "the old copy asks to join", func() bool { return strings.HasPrefix(old.joiner.BlockedBy(), "join:") })
	})
}
