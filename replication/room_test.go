package replication

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func keepShortLog(cfg *Config) { cfg.Retention.TrailingLogs = 1 }

// startWithoutRoom starts a node that has lost the record of what it had applied, as after a power failure. It returns
// once the node has refused a snapshot.
func (c *testCluster) startWithoutRoom(id string) *testNode {
	c.t.Helper()
	must(c.t, os.Remove(filepath.Join(c.nodes[id].dir, "applied")))
	offered := task.NewSignal()
	n := c.start(id, refuseSnapshotsWhile(func() bool {
		offered.Notify()
		return true
	}))
	<-offered
	return n
}

// expectLastReapplied calls replay until it returns true, and checks the last record that n has applied.
func (n *testNode) expectLastReapplied(t *testing.T, replay func() bool, want string) {
	t.Helper()
	testenv.Eventually(t, "the replay to end", replay)
	if got := n.tape.records(t); len(got) == 0 || got[len(got)-1] != want {
		t.Errorf("%s has applied %q, want %q as the last record", n.id, got, want)
	}
}

// appendUncommitted crashes a majority, proposes a record on the leader, and crashes the leader once holder has stored
// the record.
func (c *testCluster) appendUncommitted(leader, holder *testNode, majority ...string) {
	c.t.Helper()
	for _, id := range majority {
		c.crash(id)
	}
	replica, last := leader.Replica, leader.raft.LastIndex()
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	go func() { _, _ = replica.Propose(ctx, []byte("never committed")) }()
	testenv.Eventually(c.t, "the record to be in the log", func() bool { return holder.storage.Log.Last() > last })
	c.crash(leader.id)
}

// TestRefusedSnapshotProvesLastEntry checks that a restarted voter can replay the last entry of its log, which may be
// the deletion that makes room for the leader's snapshot. An ordinary replay omits that entry, which may not fit.
func TestRefusedSnapshotProvesLastEntry(t *testing.T) {
	simulateBrakes(t, keepShortLog, func(t *testing.T, c *testCluster, _ *brakes) {
		propose(t, c.nodes["n3"], "insertion")
		propose(t, c.nodes["n3"], "deletion")
		c.outrun(1)
		c.crash("n1") // This ends the leader's pending message, which would announce the commit.
		n3 := c.startWithoutRoom("n3")
		n3.expectLastReapplied(t, n3.survivor.Reapply, "insertion")
		if !n3.OfferProvesMore() {
			t.Error("the snapshot does not prove the last entry")
		}
		n3.expectLastReapplied(t, n3.survivor.ReapplyOffered, "deletion")
		if n3.OfferProvesMore() {
			t.Error("the snapshot proves an entry beyond the end of the log")
		}
	})
}

// TestRefusedSnapshotProvesNoOtherTerm checks that a former leader does not replay an entry that its successor has
// replaced, although the snapshot covers the index of that entry.
func TestRefusedSnapshotProvesNoOtherTerm(t *testing.T) {
	simulateBrakes(t, keepShortLog, func(t *testing.T, c *testCluster, _ *brakes) {
		propose(t, c.nodes["n1"], "committed")
		c.appendUncommitted(c.nodes["n1"], c.nodes["n1"], "n2", "n3")
		others := []*testNode{c.start("n2", nil), c.start("n3", nil)}
		for _, n := range others {
			c.writeEntries(n.id, 5)
			must(t, n.Snapshots.Take(t.Context()))
		}
		n1 := c.startWithoutRoom("n1")
		n1.expectLastReapplied(t, n1.survivor.ReapplyOffered, "committed")
	})
}

// TestInstalledSnapshotProvesNoLaterEntry checks that a voter does not replay an uncommitted entry that follows the
// snapshot in the same term.
func TestInstalledSnapshotProvesNoLaterEntry(t *testing.T) {
	simulate(t, 5, keepShortLog, func(t *testing.T, c *testCluster) {
		c.found()
		leader := c.leader()
		var others []string
		for id := range c.nodes {
			if id != leader.id {
				others = append(others, id)
			}
		}
		c.writeEntries(leader.id, 1)
		c.sameTapes(1)
		c.crash(others[0])
		c.writeEntries(leader.id, 10)
		must(t, leader.Snapshots.Take(t.Context()))
		late := c.start(others[0], nil)
		propose(t, late, "committed")
		if offered := late.raft.OfferedSnapshot(); offered.Term != late.raft.CurrentTerm() {
			t.Fatalf("the snapshot ends at %+v, want the current term", offered)
		}
		c.appendUncommitted(leader, late, others[1:]...)
		late.expectLastReapplied(t, late.survivor.ReapplyOffered, "committed")
	})
}
