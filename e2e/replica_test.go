package e2e

import (
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/node"
)

// TestReadReplicas checks that read replicas serve reads, streams and writes like any node, do not count
// toward a majority, and remain non-voters until an operator promotes them.
func TestReadReplicas(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, Options{Node: func(cfg *node.Config) { cfg.NonVoter = cfg.ID > "n3" }})
	first := c.Leader().set("k", "1")
	replica, other := c.Join("n4"), c.Join("n5")
	c.waitMembers(replica, map[string]bool{"n1": true, "n2": true, "n3": true, "n4": false, "n5": false})

	replica.expect("k", "1", first)
	second := replica.set("k", "2")
	if item, _, err := replica.Get(c.ctx(), "k", "consistency=linearizable"); err != nil || string(item.Value) != `"2"` {
		t.Errorf("a linearizable read: %s, %v", item.Value, err)
	}
	stream, err := replica.Stream(c.ctx(), 0)
	c.must(err)
	for want := first; want <= second; want++ {
		event, err := stream.Next()
		c.must(err)
		if event.ID != want {
			t.Errorf("event %d, not %d", event.ID, want)
		}
	}
	stream.Close()

	// Two of the three voters are a majority, whatever else is down.
	away := c.Followers()[0]
	for _, m := range []*Member{away, replica, other} {
		m.Stop()
	}
	c.Leader().set("k", "3")
	for _, m := range []*Member{away, replica, other} {
		m.Restart()
	}
	c.wait("n4 to be a replica again", func() error {
		v, err := replica.Cluster(c.ctx())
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

	c.addVoter(replica)
	replica.Stop()
	replica.Restart()
	c.waitMembers(replica, map[string]bool{"n1": true, "n2": true, "n3": true, "n4": true, "n5": false})
	c.transferLeadership(replica.ID)
	c.WaitApplied(replica.set("k", "4"))
}
