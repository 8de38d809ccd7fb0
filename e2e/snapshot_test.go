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

// smallLogs returns options that make snapshots frequent and the log after them short,
// followed by further changes.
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

// snapshotEntries is after how many entries a snapshot is due with smallLogs.
const snapshotEntries = 50

// TestSnapshotInstall: a node that was away past the trailing logs gets the
// state and the history of the stream, not only what came after.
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
	// raft says so a moment after the state is restored. Without an install this
	// test would show nothing.
	c.wait("the log to report an installed snapshot", func() error {
		if !c.log.contains("Installed remote snapshot") {
			return errNotYet
		}
		return nil
	})
	c.expectShared(away, "vectors", "large", "vectors.bin")
	events, floor, err := readStream(c.ctx(), away.Client, offset)
	if err != nil || floor != 1 {
		t.Fatalf("stream of the node that was away: from %d, %d bytes, %v", floor, len(events), err)
	}
	// And once more from its own disk.
	away.Kill()
	away.Restart()
	c.WaitApplied(offset)
}

// expectShared checks that each snapshot of m shares a large file with the stores, also one that
// came from another node.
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

// TestWipedNode: a voter that lost its directory comes back as a non-voter,
// since it has forgotten its promises, and votes again once it has caught up.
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
	// Its vote counts: with one other node gone, the two are a quorum.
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
