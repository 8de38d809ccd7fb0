package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/node"
)

// smallLogs returns options that make nodes take snapshots often and keep few log entries. The functions in
// changes adjust the configuration further.
func smallLogs(changes ...func(*node.Config)) Options {
	return Options{
		Node: func(cfg *node.Config) {
			cfg.SnapshotInterval, cfg.Events.SegmentBytes = 50*time.Millisecond, 4<<10
			for _, change := range changes {
				change(cfg)
			}
		},
		Hooks: func(_ string, h *node.Hooks) { h.SnapshotEntries, h.TrailingLogs, h.ManyKeys = snapshotEntries, 20, 1 },
	}
}

// snapshotEntries is the number of log entries between snapshots under smallLogs.
const snapshotEntries = 50

// TestSnapshotInstall checks that a node that has fallen behind the leader's retained log receives both the
// state and the past events of the stream.
func TestSnapshotInstall(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, smallLogs())
	away := c.Followers()[0]
	before := c.Leader().set("before", "1")
	c.WaitApplied(before)
	away.Stop()
	var offset uint64
	leader := c.Leader()
	leader.createCollection("large")
	for i := range 25 {
		p := map[string]any{"id": fmt.Sprint(i), "vector": make([]float32, vectorDim), "meta": strings.Repeat("m", 60_000)}
		_, err := leader.Do(c.ctx(), "POST", "/v1/vector/large/upsert", p, nil)
		c.must(err)
	}
	for i := range 300 {
		offset = leader.set(fmt.Sprintf("k%d", i%40), fmt.Sprint(i))
	}
	c.wait("a snapshot on the leader", func() error {
		found, err := filepath.Glob(filepath.Join(leader.Config.Dir, "raft", "snapshots", "*"))
		if err != nil || slices.ContainsFunc(found, func(name string) bool { return filepath.Ext(name) != ".tmp" }) {
			return err
		}
		return errNotYet
	})
	away.Restart()
	c.WaitApplied(offset)
	away.expect("k39", "279", offset)
	// Make sure that a snapshot was installed, or the test would prove nothing. Raft logs this message
	// shortly after the state is restored.
	c.wait("the log to report an installed snapshot", func() error {
		if !c.log.contains("Installed remote snapshot") {
			return errNotYet
		}
		return nil
	})
	c.expectShared(away, "vectors", "large", "vectors.bin")
	events, floor, err := readStream(c.ctx(), away.Client, offset, eventText)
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
func (c *Cluster) expectShared(m *Member, path ...string) {
	c.t.Helper()
	dir := m.Config.Dir
	file, err := os.Stat(filepath.Join(dir, filepath.Join(path...)))
	c.must(err)
	snapshots, err := filepath.Glob(filepath.Join(dir, "raft", "snapshots", "*[0-9]"))
	c.must(err)
	for _, snapshot := range snapshots {
		parts, err := filepath.Glob(filepath.Join(snapshot, "*.part"))
		c.must(err)
		if !slices.ContainsFunc(parts, func(part string) bool {
			info, err := os.Stat(part)
			return err == nil && os.SameFile(info, file)
		}) {
			c.t.Errorf("%s has its own copy of %v", filepath.Base(snapshot), path)
		}
	}
}

// TestWipedNode checks that a voter that has lost its data directory rejoins as a non-voter, because it has
// forgotten its votes and acknowledgments, and becomes a voter again once it has caught up.
func TestWipedNode(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, smallLogs())
	leader := c.Leader()
	var offset uint64
	for i := range 120 {
		offset = leader.set(fmt.Sprintf("k%d", i%40), fmt.Sprint(i))
	}
	wiped := c.Followers()[0]
	wiped.Stop()
	c.must(os.RemoveAll(wiped.Config.Dir))
	wiped.Restart()
	c.WaitApplied(offset)
	c.waitMembers(leader, map[string]bool{"n1": true, "n2": true, "n3": true})
	// The wiped node's vote counts again: after another node is killed, the remaining two form a quorum.
	for _, m := range c.Followers() {
		if m != wiped {
			m.Kill()
		}
	}
	wiped.expect("with", "two", wiped.set("with", "two"))
	for _, m := range c.members {
		if !m.Running() {
			m.Restart()
		}
	}
}
