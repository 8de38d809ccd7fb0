package limits

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// These are the messages that a node logs when a committed statement has not fitted on its disk, and when it gives up
// the entry of that statement.
const (
	rerunMessage  = "so it runs again without limits"
	giveUpMessage = "giving up an entry that a snapshot replaces"
)

// replayPause is how long writes may pause once a needed voter that waits in its replay has a way to go on. It allows
// ten seconds, and five more to copy and restore the snapshot.
const replayPause = 15 * time.Second

// TestDiskSnapshotEndsReplay checks that a needed voter installs a snapshot although its last entry waits for disk
// space. The snapshot fits once the disk is enlarged, but the entry still does not.
func TestDiskSnapshotEndsReplay(t *testing.T) {
	c := newTmpfsCluster(t, 3, 3000)
	// With a short stream history, the data fits on the voter's disk, but not beside the voter's own copy.
	leader, _, late := c.startLedByFirst("WAL_SEGMENT_MAX_BYTES=4194304", "WAL_RETENTION_SEGMENTS=2")
	c.load(bulkKeys("data"), 100)
	c.snapshotTwice(late)
	c.commitOversized(late)
	c.kill(late)
	c.write(bulkSQL("DROP TABLE IF EXISTS oversized"))
	c.turnLogOver()
	c.kill(leader)
	c.relaunchIntoWait(late)
	resizeDisk(late, diskUsed(late)+230)
	c.expectDeletes()
	c.awaitLog(late, giveUpMessage)
	c.expectRecovery(late)
}

// TestDiskVacateEndsReplay checks that a needed voter deletes its SQL database for a snapshot although an entry waits
// for disk space. The disk is not enlarged until writes have resumed.
func TestDiskVacateEndsReplay(t *testing.T) {
	c := newTmpfsCluster(t, 3, 3000)
	leader, _, late := c.startLedByFirst()
	c.load(bulkRows("dropped"), 120)
	c.snapshotTwice(late)
	c.commitOversized(late)
	c.write(bulkSQL("DROP TABLE IF EXISTS oversized"), bulkSQL("DROP TABLE IF EXISTS dropped"))
	c.kill(late)
	c.load(bulkKeys("data"), 40)
	c.turnLogOver()
	c.kill(leader)
	c.relaunchIntoWait(late)
	c.expectDeletes()
	c.awaitLog(late, giveUpMessage)
	c.awaitLog(late, vacateMessage)
	c.expectRecovery(late)
}

// commitOversized commits an INSERT of 120 MB, and returns once p, which has 90 MiB free, has begun to apply the commit.
func (c *diskCluster) commitOversized(p *harness.Process) {
	c.write(bulkSQL("CREATE TABLE IF NOT EXISTS oversized(b)"))
	c.awaitEqual()
	resizeDisk(p, diskUsed(p)+90)
	insert := bulkSQL("INSERT INTO oversized SELECT randomblob(1000000) FROM generate_series(1, 120)")
	insert.header = http.Header{"Kiss-Statement-Timeout": {"60000"}, "Idempotency-Key": {"oversized"}}
	c.write(insert)
	c.awaitLog(p, rerunMessage)
}

// relaunchIntoWait starts p with 90 MiB free, and returns once its replay has reached the oversized statement.
func (c *diskCluster) relaunchIntoWait(p *harness.Process) {
	resizeDisk(p, diskUsed(p)+90)
	p.Log().Clear()
	c.launch(p)
	c.awaitLog(p, rerunMessage)
}

// expectDeletes checks that each running node acknowledges a delete within replayPause. A majority that is below its
// reserve accepts no other writes.
func (c *diskCluster) expectDeletes() {
	c.T().Helper()
	c.phase("resume", func() {
		ctx, cancel := context.WithTimeout(c.T().Context(), replayPause)
		defer cancel()
		c.within(replayPause, "a delete through each node", func() error {
			for _, p := range c.Up() {
				if _, _, err := p.Delete(ctx, "padding0"); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// expectRecovery gives p ample space, and checks that it has the cluster's data without a restart or a rebuild.
func (c *diskCluster) expectRecovery(p *harness.Process) {
	c.T().Helper()
	resizeDisk(p, 3000)
	c.awaitWrites()
	c.write(bulkSQL("CREATE TABLE IF NOT EXISTS later AS SELECT 1 a"))
	c.awaitEqual()
	if c.gauges[p].rebuilt.Load() || p.Log().Contains("restarting the node") {
		c.T().Errorf("%s has restarted or has given up its data", p.ID)
	}
}
