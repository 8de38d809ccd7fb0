package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestSnapshotInstall checks that a node that has fallen behind the leader's retained log receives both the
// state and the past events of the stream.
func TestSnapshotInstall(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.SmallLogs())
	away := c.Followers()[0]
	before := c.Leader().MustSet("before", "1")
	c.WaitApplied(before)
	away.Stop()
	var offset uint64
	leader := c.Leader()
	createCollection(leader, "large")
	for i := range 25 {
		p := map[string]any{"id": fmt.Sprint(i), "vector": make([]float32, vectorDim), "meta": strings.Repeat("m", 60_000)}
		_, err := leader.Do(c.Context(), "POST", "/v1/vector/large/upsert", p, nil)
		c.Must(err)
	}
	for i := range 300 {
		offset = leader.MustSet(fmt.Sprintf("k%d", i%40), fmt.Sprint(i))
	}
	c.WaitFor("a snapshot on the leader", func() error {
		found, err := filepath.Glob(filepath.Join(leader.Config.Dir, "raft", "snapshots", "*"))
		if err != nil || slices.ContainsFunc(found, func(name string) bool { return filepath.Ext(name) != ".tmp" }) {
			return err
		}
		return harness.ErrNotYet
	})
	away.Restart()
	c.WaitApplied(offset)
	away.Expect("k39", "279", offset)
	// Make sure that a snapshot was installed, or the test would prove nothing. Raft logs this message
	// shortly after the state is restored.
	c.WaitFor("the log to report an installed snapshot", func() error {
		if !c.Log().Contains("Installed remote snapshot") {
			return harness.ErrNotYet
		}
		return nil
	})
	expectShared(c, away, "vectors", "large", "vectors.bin")
	events, floor, err := harness.ReadStream(c.Context(), away.Client, offset, harness.EventText)
	if err != nil || floor != 1 {
		t.Fatalf("stream of the node that was away: from %d, %d bytes, %v", floor, len(events), err)
	}
	// The node must also recover the same data from its own disk.
	away.Kill()
	away.Restart()
	c.WaitApplied(offset)
}

// expectShared checks that each snapshot of m contains a hard link to the store file at path, even if the
// snapshot came from another node.
func expectShared(c *harness.Cluster, m *harness.Member, path ...string) {
	c.T().Helper()
	dir := m.Config.Dir
	file, err := os.Stat(filepath.Join(dir, filepath.Join(path...)))
	c.Must(err)
	snapshots, err := filepath.Glob(filepath.Join(dir, "raft", "snapshots", "*[0-9]"))
	c.Must(err)
	for _, snapshot := range snapshots {
		parts, err := filepath.Glob(filepath.Join(snapshot, "*.part"))
		c.Must(err)
		if !slices.ContainsFunc(parts, func(part string) bool {
			info, err := os.Stat(part)
			return err == nil && os.SameFile(info, file)
		}) {
			c.T().Errorf("%s has its own copy of %v", filepath.Base(snapshot), path)
		}
	}
}

// TestWipedNode checks that a voter that has lost its data directory rejoins as a non-voter, because it has
// forgotten its votes and acknowledgments, and becomes a voter again once it has caught up.
func TestWipedNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.SmallLogs())
	leader := c.Leader()
	var offset uint64
	for i := range 120 {
		offset = leader.MustSet(fmt.Sprintf("k%d", i%40), fmt.Sprint(i))
	}
	wiped := c.Followers()[0]
	wiped.Stop()
	c.Must(os.RemoveAll(wiped.Config.Dir))
	wiped.Restart()
	c.WaitApplied(offset)
	waitMembers(c, leader, map[string]bool{"n1": true, "n2": true, "n3": true})
	// The wiped node's vote counts again: after another node is killed, the remaining two form a quorum.
	for _, m := range c.Followers() {
		if m != wiped {
			m.Kill()
		}
	}
	wiped.Expect("with", "two", wiped.MustSet("with", "two"))
	for _, m := range c.Members() {
		if !m.Running() {
			m.Restart()
		}
	}
}
