package replication

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// largeEntry is more than a node with a full disk accepts along with a change of the members.
const largeEntry = 1200 << 10

// simulateFullVoter runs a test in which n1 leads, and n2 has a full disk once the test has called fill.
func simulateFullVoter(t *testing.T, test func(t *testing.T, c *testCluster, fill func())) {
	var full atomic.Bool
	tune := func(cfg *Config) { cfg.Disk.Full = func() bool { return cfg.ID == "n2" && full.Load() } }
	simulateBrakes(t, tune, func(t *testing.T, c *testCluster, _ *brakes) { test(t, c, func() { full.Store(true) }) })
}

// proposeLarge gives n1 a second to commit a large entry.
func (c *testCluster) proposeLarge() error {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	_, err := c.nodes["n1"].Propose(ctx, make([]byte, largeEntry))
	return err
}

// startOn starts a node on the given data directory.
func (c *testCluster) startOn(id, dir string) *testNode {
	c.nodes[id].dir = dir
	return c.start(id, nil)
}

// TestFullVoterAllowsNoDemotion starts a voter once without its volume, while another voter answers but could not
// store the demotion.
func TestFullVoterAllowsNoDemotion(t *testing.T) {
	for _, missed := range []string{"committed", "uncommitted"} {
		t.Run(missed, func(t *testing.T) {
			simulateFullVoter(t, func(t *testing.T, c *testCluster, fill func()) {
				volume := c.nodes["n3"].dir
				fill()
				if missed == "committed" {
					must(t, c.proposeLarge())
				}
				c.crash("n3")
				if missed == "uncommitted" && c.proposeLarge() == nil {
					t.Fatal("the full voter has stored a write")
				}
				c.startOn("n3", t.TempDir())
				time.Sleep(time.Minute)
				c.crash("n3")
				c.startOn("n3", volume)
				c.expectWrites("n1", "n3")
			})
		})
	}
}

// TestFullVoterAllowsNoRemoval checks that an operator cannot begin a change that the remaining voters cannot store.
func TestFullVoterAllowsNoRemoval(t *testing.T) {
	simulateFullVoter(t, func(t *testing.T, c *testCluster, fill func()) {
		fill()
		must(t, c.proposeLarge())
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		members := c.nodes["n1"].Members
		for _, err := range []error{members.Remove(ctx, "n3"), members.Add(ctx, "n3", c.nodes["n3"].addr, false)} {
			if !fault.Is(err, fault.InvalidArgument) {
				t.Errorf("the change was not refused: %v", err)
			}
		}
		c.expectWrites("n1", "n3")
	})
}

// TestReplayingVoterAllowsDemotion checks that a voter counts for a demotion although it is behind in applying.
func TestReplayingVoterAllowsDemotion(t *testing.T) {
	simulateBrakes(t, nil, func(t *testing.T, c *testCluster, b *brakes) {
		b.delays.Store("n2", time.Second)
		c.writeEntries("n1", 1000)
		c.crash("n3")
		c.startOn("n3", t.TempDir())
		c.expectWrites("n3")
	})
}

// TestDemotedNodeRejoinsBesideFullVoter restarts a demoted node without data while nothing can commit without it.
func TestDemotedNodeRejoinsBesideFullVoter(t *testing.T) {
	simulateFullVoter(t, func(t *testing.T, c *testCluster, fill func()) {
		must(t, c.nodes["n3"].Surrender(func() error { return nil }))
		c.crash("n3")
		fill()
		if c.proposeLarge() == nil {
			t.Fatal("the full voter has stored a write")
		}
		c.startOn("n3", t.TempDir())
		c.expectWrites("n1", "n3")
	})
}

// TestUncommittedDemotionAdmitsNobody lets a wiped voter ask to join while its demotion cannot commit.
func TestUncommittedDemotionAdmitsNobody(t *testing.T) {
	simulateFullVoter(t, func(t *testing.T, c *testCluster, fill func()) {
		fill()
		must(t, c.proposeLarge())
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if c.nodes["n1"].raft.Roster.Demote(ctx, "n3") == nil {
			t.Fatal("the full voter has stored the demotion")
		}
		c.crash("n3")
		n3 := c.startOn("n3", t.TempDir())
		time.Sleep(time.Minute)
		if !n3.identity.State().Fresh {
			t.Error("the wiped voter was admitted")
		}
	})
}
