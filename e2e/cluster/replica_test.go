package cluster

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
)

// TestReadReplicas checks that read replicas serve reads, streams and writes like any node, do not count
// toward a majority, and remain non-voters until an operator promotes them.
func TestReadReplicas(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.Options{Node: func(cfg *node.Config) { cfg.NonVoter = cfg.ID > "n3" }})
	first := c.Leader().MustSet("k", "1")
	replica, other := c.Join("n4"), c.Join("n5")
	waitMembers(c, replica, map[string]bool{"n1": true, "n2": true, "n3": true, "n4": false, "n5": false})

	replica.Expect("k", "1", first)
	second := replica.MustSet("k", "2")
	if item, _, err := replica.Get(c.Context(), "k", "consistency=linearizable"); err != nil || string(item.Value) != `"2"` {
		t.Errorf("a linearizable read: %s, %v", item.Value, err)
	}
	stream, err := replica.Stream(c.Context(), 0)
	c.Must(err)
	for want := first; want <= second; want++ {
		event, err := stream.Next()
		c.Must(err)
		if event.ID != want {
			t.Errorf("event %d, not %d", event.ID, want)
		}
	}
	stream.Close()

	// Two of the three voters are a majority, whatever else is down.
	away := c.Followers()[0]
	for _, m := range []*harness.Member{away, replica, other} {
		m.Stop()
	}
	c.Leader().MustSet("k", "3")
	for _, m := range []*harness.Member{away, replica, other} {
		m.Restart()
	}
	c.WaitFor("n4 to be a replica again", func() error {
		v, err := replica.Cluster(c.Context())
		if err != nil {
			return err
		}
		for _, m := range v.Members {
			if m.ID == replica.ID && (m.Voter || m.Role != "non-voter" || !m.Reachable) {
				return fmt.Errorf("%+v", m)
			}
		}
		return nil
	})

	addVoter(c, replica)
	replica.Stop()
	replica.Restart()
	waitMembers(c, replica, map[string]bool{"n1": true, "n2": true, "n3": true, "n4": true, "n5": false})
	transferLeadership(c, replica.ID)
	c.WaitApplied(replica.MustSet("k", "4"))
}
