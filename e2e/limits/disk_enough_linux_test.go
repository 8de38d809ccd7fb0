package limits

import (
	"flag"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

var (
	diskData = flag.Int("disk-data", 0, "how many MiB of data TestDiskIsEnough stores; 0 = skip it")
	diskXFS  = flag.Bool("disk-xfs", false, "run TestDiskIsEnough on XFS instead of ext4")
)

// TestDiskIsEnough checks that three nodes with default settings can be operated on disks of the recommended size
// without a refused write or an exit. It then fills the disks, and checks that the advice of the refusal works.
func TestDiskIsEnough(t *testing.T) {
	if *diskData == 0 {
		t.Skip("needs -disk-data")
	}
	mount := onExt4
	if *diskXFS {
		mount = onXFS
	}
	for _, model := range []struct {
		name, advice string
		newSet       func(name string) *bulkSet
		free         func(c *diskCluster, data, extra *bulkSet)
	}{
		{"keys", "delete", bulkKeys, func(c *diskCluster, data, extra *bulkSet) {
			c.deleteQuarter(data)
			c.deleteQuarter(extra)
		}},
		{"sql", "SQL tables", bulkRows, func(c *diskCluster, _, extra *bulkSet) {
			c.write(bulkSQL("DROP TABLE IF EXISTS " + extra.name))
		}},
		{"vectors", "collection", bulkVectors, func(c *diskCluster, _, extra *bulkSet) {
			c.awaitVacuumWarning()
			c.write(bulkRequest{method: http.MethodDelete, path: "/v1/vector/" + extra.name})
		}},
	} {
		t.Run(model.name, func(t *testing.T) {
			c := newDiskCluster(t, 3, recommendedDisk(*diskData), mount)
			c.patience += time.Duration(*diskData) * 3 * time.Minute / 1024
			c.fullAfter += time.Duration(*diskData) * 12 * time.Second / 1024
			c.start()
			data, extra := model.newSet("data"), model.newSet("filler")
			c.phase("load", func() { c.load(data, *diskData) })
			if model.name == "vectors" {
				c.phase("index", func() { c.awaitGraphs(data) })
			}
			c.operate(data)
			c.phase("fill", func() { c.fillWith(extra, model.advice) })
			c.phase("back up when full", c.checkBackup)
			c.phase("follow the advice", func() { model.free(c, data, extra) })
			c.phase("resume", c.awaitWrites)
			c.phase("compare", c.awaitEqual)
		})
	}
}

// operate takes a cluster through updates, backups, the outage of a follower and the replacement of a node.
func (c *diskCluster) operate(data *bulkSet) {
	c.phase("overwrite", func() { c.overwrite(data, data.count) })
	c.phase("overwrite again", func() { c.overwrite(data, data.count) })
	c.phase("compare", c.awaitEqual)
	c.phase("back up", func() {
		write := func() { c.overwrite(data, bulkBatch/8) }
		leader, followers := c.Roles()
		c.backUp(followers[0], write)
		leader.Run("backup", "verify", c.backUp(leader, write))
	})
	followers := c.Followers()
	c.phase("follower down", func() { c.leaveBehind(followers[0], data) })
	c.phase("follower back", func() {
		c.launch(followers[0])
		c.overwrite(data, data.count/16)
		c.awaitEqual()
	})
	c.phase("replace a node", func() {
		stopAndErase(followers[1])
		c.launch(followers[1])
		c.overwrite(data, data.count/16)
		c.awaitEqual()
	})
}

// leaveBehind kills p, and writes until p needs a snapshot that differs from its own data throughout.
func (c *diskCluster) leaveBehind(p *harness.Process, data *bulkSet) {
	c.kill(p)
	c.overwrite(data, data.count/8)
	c.turnLogOver()
}

// awaitGraphs waits until every node has indexed all vectors of s, so that the graphs take their share of the disks.
func (c *diskCluster) awaitGraphs(s *bulkSet) {
	for _, p := range c.Nodes() {
		c.within(2*c.patience, "the graph of "+p.ID, func() error {
			var got harness.Collection
			_, err := p.Do(harness.RequestContext(c.T()), http.MethodGet, "/v1/vector/"+s.name, nil, &got)
			if err == nil && (int(got.Count) != s.count || got.Unindexed > 0) {
				return fmt.Errorf("it has %d of %d vectors, and %d are not indexed", got.Count, s.count, got.Unindexed)
			}
			return err
		})
	}
}

// awaitVacuumWarning waits until a node warns that a vacuum would not fit. The disks need not be equally full, so some
// nodes may have no reason to warn.
func (c *diskCluster) awaitVacuumWarning() {
	c.within(20*time.Second, "a warning that a vacuum would not fit", func() error {
		for _, p := range c.Nodes() {
			if _, report := p.Ready(c.T().Context()); strings.Contains(report, "vacuum") {
				return nil
			}
		}
		return fmt.Errorf("none of the %d nodes mentions a vacuum in /readyz", len(c.Nodes()))
	})
}
