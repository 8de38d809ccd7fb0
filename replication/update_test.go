package replication

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// TestUpdateOfTheMachine performs a rolling upgrade to a different MachineVersion. Nodes of the two
// versions must refuse each other, while the version with a majority keeps working.
func TestUpdateOfTheMachine(t *testing.T) {
	t.Parallel()
	version := func(v string) func(*Config) { return func(cfg *Config) { cfg.MachineVersion = v } }
	c := startCluster(t, 3, version("1"))
	propose(t, c.nodes["n1"], "before")

	replace := func(id string) {
		c.stop(id)
		c.start(id, version("2"))
	}
	replace("n1")
	propose(t, c.nodes["n2"], "two old ones")
	testenv.Eventually(t, "n1 says why it is alone", func() bool {
		refusals := strings.Join(c.nodes["n1"].Refusals(), "\n")
		return strings.Contains(refusals, "n2: "+peer.StatusWrongMachine.String()) && strings.Contains(refusals, "n3: "+peer.StatusWrongMachine.String())
	})
	if got := c.nodes["n1"].tape.records(t); slices.Contains(got, "two old ones") {
		t.Errorf("n1 follows nodes of another version: %v", got)
	}

	replace("n2")
	propose(t, c.nodes["n1"], "two new ones")
	ctx, cancel := context.WithTimeout(context.Background(), c.nodes["n3"].cfg.Timeouts.Heartbeat)
	defer cancel()
	if err := c.nodes["n3"].ReadIndex(ctx); err == nil {
		t.Error("n3 takes itself for one of a majority")
	}

	replace("n3")
	propose(t, c.nodes["n3"], "after")
	c.sameTapes(4)
	if refusals := c.nodes["n3"].Refusals(); len(refusals) > 0 {
		t.Errorf("all are of one version: %v", refusals)
	}
}
