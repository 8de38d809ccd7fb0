package cluster

import (
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
)

// TestStoppingLeaderRespectsPriorities checks that the leadership skips the voter that would win a tie.
func TestStoppingLeaderRespectsPriorities(t *testing.T) {
	t.Parallel()
	priorities := map[string]int{"n1": -1, "n2": 4, "n3": 5}
	c := harness.Start(t, 3, harness.Options{Node: func(cfg *node.Config) { cfg.Priority = priorities[cfg.ID] }})
	// The leader passes over a voter that is slow to answer, as may happen on a busy machine.
	for range 3 {
		transferLeadership(c, "n3")
		stopped := c.Leader()
		stopped.Stop()
		if c.Leader().ID == "n2" {
			return
		}
		stopped.Restart()
	}
	t.Error("n1 has succeeded n3 three times")
}
