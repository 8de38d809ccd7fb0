package replication

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// survivor kills all nodes but one, and starts that one on what a crash would have left.
func (c *testCluster) survivor(n *testNode) {
	c.t.Helper()
	left := filepath.Join(c.t.TempDir(), "left")
	must(c.t, os.CopyFS(left, os.DirFS(n.dir)))
	for id := range c.nodes {
		c.stop(id)
	}
	must(c.t, os.RemoveAll(n.dir))
	must(c.t, os.Rename(left, n.dir))
	c.start(n.id, nil)
}

// TestSurvivorHasWhatWasCommitted: a node that starts without the others applies what its log
// proves to be committed, and nothing else.
func TestSurvivorHasWhatWasCommitted(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	leader := c.leader()
	want := []string{"1", "2", "3", "4", "5"}
	for _, rec := range want {
		propose(t, leader, rec)
	}
	c.sameTapes(len(want))
	for id := range c.nodes {
		if id != leader.id {
			c.stop(id)
		}
	}
	last := leader.raft.LastIndex()
	ctx, cancel := context.WithCancel(context.Background())
	refused := make(chan struct{})
	go func() {
		defer close(refused)
		_, _ = leader.Propose(ctx, []byte("never committed")) // nobody can confirm it
	}()
	eventually(t, "the record to be in the log", func() bool { return leader.storage.Log.Last() > last })
	c.survivor(leader)
	cancel()
	<-refused
	eventually(t, "the survivor to give up waiting", leader.Leaderless)
	if got := leader.tape.records(t); !slices.Equal(got, want) {
		t.Errorf("it has %q, and %q were committed", got, want)
	}
	expectWaits(t, leader, "kissvdb restore")

	for id, n := range c.nodes {
		if n != leader {
			c.start(id, nil)
		}
	}
	eventually(t, "the survivor to find a leader", func() bool { return !leader.Leaderless() && leader.Status().Waits == "" })
	propose(t, leader, "6")
}

// TestMajorityOfOlderCopies: of a majority of old copies nobody can know what they lack. The
// nodes say so, and what to do.
func TestMajorityOfOlderCopies(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	propose(t, c.leader(), "1")
	c.sameTapes(1)
	old := t.TempDir()
	for _, id := range []string{"n1", "n2"} {
		eventually(t, id+" to be a member", func() bool { return c.nodes[id].Status().Settled })
		c.stop(id)
		must(t, os.CopyFS(filepath.Join(old, id), os.DirFS(c.nodes[id].dir)))
		c.start(id, nil)
		eventually(t, id+" to be a member again", func() bool { return c.nodes[id].Status().Settled })
	}
	propose(t, c.leader(), "2")
	c.sameTapes(2)
	for id := range c.nodes {
		c.stop(id)
	}
	c.start("n3", nil)
	for _, id := range []string{"n1", "n2"} {
		must(t, os.RemoveAll(c.nodes[id].dir))
		must(t, os.Rename(filepath.Join(old, id), c.nodes[id].dir))
		c.start(id, nil)
	}
	for id, n := range c.nodes {
		eventually(t, id+" to say what is missing", func() bool {
			why := n.Status().Waits
			return strings.Contains(why, "n1 has an older copy") && strings.Contains(why, "n2 has an older copy") && strings.Contains(why, "kissvdb restore")
		})
	}
	eventually(t, "the newest to be readable", c.nodes["n3"].Leaderless)
	if got := c.nodes["n3"].tape.records(t); !slices.Equal(got, []string{"1", "2"}) {
		t.Errorf("n3 has %q", got)
	}
}

// TestCopyBesideTheOriginal: it does no harm, and says what to do.
func TestCopyBesideTheOriginal(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	n := c.follower()
	propose(t, n, "1")
	eventually(t, "the others to know it", func() bool { return n.Status().Settled })
	copied := filepath.Join(t.TempDir(), "copy")
	must(t, os.CopyFS(copied, os.DirFS(n.dir)))
	beside := &testNode{id: n.id, addr: freeAddr(t), dir: copied}
	c.nodes["copy"] = beside
	peers := slices.Clone(c.peers)
	peers[slices.IndexFunc(peers, func(m Member) bool { return m.ID == n.id })].Address = beside.addr
	c.start("copy", func(cfg *Config) { cfg.ID, cfg.Cluster.Peers = n.id, peers })
	expectWaits(t, beside, "another process runs as node "+n.id)
	expectWaits(t, beside, "kissvdb restore")
	propose(t, n, "2")
	if s := n.Status(); !s.Settled || s.Cluster != c.leader().Status().Cluster {
		t.Errorf("the original: %+v", s)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if _, err := beside.Propose(ctx, []byte("3")); err == nil {
		t.Error("the copy has written")
	}
}
