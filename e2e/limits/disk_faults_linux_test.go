package limits

import (
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
)

var diskFaults = flag.Bool("disk-faults", false, "run the tests in which nodes are short of disk space")

// newTmpfsCluster configures n nodes with disks of the given size in MiB. It skips the test without -disk-faults.
func newTmpfsCluster(t *testing.T, n, size int) *diskCluster {
	t.Helper()
	if !*diskFaults {
		t.Skip("needs -disk-faults")
	}
	return newDiskCluster(t, n, size, onTmpfs)
}

// TestDiskFitsInstall checks that a follower that has missed more than the log holds can install a snapshot without
// rebuilding itself. It must also do so if the cluster has no majority without it.
func TestDiskFitsInstall(t *testing.T) {
	const data = 700
	for _, variant := range []string{"spare", "needed"} {
		t.Run(variant, func(t *testing.T) {
			c, rows := newTmpfsCluster(t, 3, recommendedDisk(data)), bulkRows("data")
			c.start()
			// Only the follower under test can run short of space.
			leader, followers := c.Roles()
			late := followers[0]
			resizeDisk(leader, 8*data)
			resizeDisk(followers[1], 8*data)
			c.phase("load", func() { c.load(rows, data) })
			c.awaitEqual()
			c.backUp(late, nil) // A backup leaves the follower with a snapshot of its own.
			c.phase("follower down", func() { c.leaveBehind(late, rows) })
			if variant == "needed" {
				c.kill(c.Followers()...)
			}
			c.phase("follower back", func() {
				c.launch(late)
				c.awaitEqual()
				c.overwrite(rows, bulkBatch)
			})
			if c.gauges[late].rebuilt.Load() {
				t.Errorf("%s has rebuilt itself, although its disk is large enough to install a snapshot", late.ID)
			}
			c.CheckNeverRebuilt(t)
		})
	}
}

// TestDiskOfFollowerRunsOut checks that a follower whose disk is too small for a table recovers by itself once the
// table has been dropped.
func TestDiskOfFollowerRunsOut(t *testing.T) {
	const smallSize, data = 420, 440
	for _, variant := range []string{"running", "restarted", "erased"} {
		t.Run(variant, func(t *testing.T) {
			c, rows := newTmpfsCluster(t, 3, recommendedDisk(data)), bulkRows("data")
			small := c.Nodes()[2]
			resizeDisk(small, smallSize)
			c.start()
			c.write(bulkSQL("CREATE TABLE IF NOT EXISTS kept AS SELECT 1 a"))
			if c.Leader() == small {
				small.Run("cluster", "lead", c.Nodes()[0].ID, "--endpoints", small.URL)
				c.target = c.Nodes()[0]
			}
			c.phase("load", func() {
				c.load(rows, 40)
				c.backUp(small, nil)
				c.load(rows, data)
				c.awaitUnready(small)
			})
			if variant == "restarted" {
				c.kill(small)
				c.launch(small)
				c.awaitUnready(small)
			}
			c.phase("recover", func() {
				c.write(bulkSQL("DROP TABLE IF EXISTS data"))
				if variant == "erased" {
					stopAndErase(small)
					c.launch(small)
				}
				c.awaitEqual()
			})
		})
	}
}

// awaitUnready waits until p responds and reports that it is not ready.
func (c *diskCluster) awaitUnready(p *harness.Process) {
	c.within(c.patience, p.ID+" to report that it is not ready", func() error {
		if ready, _ := p.Ready(c.T().Context()); ready {
			return errors.New("it is ready")
		}
		return healthy(harness.RequestContext(c.T()), c.Processes, p)
	})
}

// TestDiskFitsUpdates checks that scattered updates of a table of constant size are never refused and make no snapshot
// fail, and that the node starts again after it has been killed among them.
func TestDiskFitsUpdates(t *testing.T) {
	t.Run("recommended", func(t *testing.T) { testDiskFitsUpdates(t, 700, recommendedDisk(700)) })
	t.Run("tight", func(t *testing.T) { testDiskFitsUpdates(t, 392, 1250) })
}

func testDiskFitsUpdates(t *testing.T, data, size int) {
	c, rows := newTmpfsCluster(t, 1, size), bulkRows("data")
	p := c.Nodes()[0]
	c.start()
	c.phase("load", func() { c.load(rows, data) })
	for range 2 {
		c.phase("overwrite", func() { c.overwrite(rows, rows.count) })
		c.phase("back up", func() { c.backUp(p, func() { c.overwrite(rows, bulkBatch) }) })
		if failures := harness.MetricValue(t, p, "kissvdb_snapshot_failures_total"); failures > 0 {
			t.Errorf("%v snapshots have failed", failures)
		}
		c.phase("kill and restart", func() {
			c.overwrite(rows, rows.count/8)
			const digest = "SELECT count(*), sum(id * unicode(hex(substr(b, 1, 1)))) FROM data"
			before := p.Query(t, digest, 0)
			c.kill(p)
			c.start()
			if after := p.Query(t, digest, 0); after != before {
				t.Errorf("the restart has changed the table's digest from %s to %s", before, after)
			}
			c.overwrite(rows, bulkBatch)
		})
	}
}

// TestDiskFitsBackup checks that a node can back up all the data that it has accepted.
func TestDiskFitsBackup(t *testing.T) {
	fill := func(t *testing.T) *diskCluster {
		c := newTmpfsCluster(t, 1, 700)
		c.start()
		c.phase("fill", func() { c.fillWith(bulkRows("data"), "SQL tables") })
		return c
	}
	t.Run("file", func(t *testing.T) {
		c := fill(t)
		c.phase("back up", c.checkBackup)
	})
	t.Run("continuous", func(t *testing.T) {
		c := fill(t)
		p, target := c.Nodes()[0], filepath.Join(c.scratch, "continuous")+"/"
		last := p.Offset(t)
		// The backup is enabled only now, so that it has to begin with a snapshot on the full disk.
		p.Stop()
		p.AddFlags("--backup-to", target)
		c.start()
		c.within(c.patience, "the continuous backup", func() error {
			if saved := uint64(harness.MetricValue(t, p, "kissvdb_backup_offset")); saved < last {
				return fmt.Errorf("it has reached offset %d of %d", saved, last)
			}
			return nil
		})
		p.Stop()
		p.Run("backup", "verify", target, "--replay")
	})
}

// TestDiskIsFreedByDeletes checks that writes resume after a quarter of the keys on a full disk have been deleted.
func TestDiskIsFreedByDeletes(t *testing.T) {
	c, data := newTmpfsCluster(t, 1, 900), bulkKeys("data")
	c.fullAfter = 15 * time.Second // A compaction can make a node refuse writes long before keys fill its disk.
	c.start()
	c.phase("fill", func() { c.fillWith(data, "delete") })
	c.phase("delete", func() { c.deleteQuarter(data) })
	c.phase("resume", c.awaitWrites)
}

// TestDiskIsFreedByLowerRetention checks that lowering WAL_RETENTION_SEGMENTS, as the refusal advises, frees space
// without any further write.
func TestDiskIsFreedByLowerRetention(t *testing.T) {
	c, data := newTmpfsCluster(t, 1, 500), bulkKeys("data")
	p := c.Nodes()[0]
	startWith := func(segments int) {
		p.SetEnv("WAL_SEGMENT_MAX_BYTES=8388608", fmt.Sprint("WAL_RETENTION_SEGMENTS=", segments))
		c.start()
	}
	startWith(1000)
	c.phase("fill", func() {
		c.writeUntilFull("WAL_RETENTION_SEGMENTS", func() error {
			data.count = 0 // The same keys are written each time, so that only the history grows.
			return c.extend(data, bulkBatch)
		})
	})
	full := diskUsed(p)
	p.Stop()
	startWith(2)
	c.phase("free", func() { awaitUsed(c.Processes, full*2/3) })
	c.phase("resume", c.awaitWrites)
}

// TestDiskFitsUpgrade checks that a node of release 0.5.0 whose keys take more than half of its disk still accepts
// writes and takes backups after an upgrade. It also needs -release.
func TestDiskFitsUpgrade(t *testing.T) {
	const data, size = 620, 1200
	c, values := newTmpfsCluster(t, 1, size), bulkKeys("data")
	p := c.Nodes()[0]
	p.SetProgram(release.BuildCommit(t, "3d27cda").Program())
	c.start()
	c.phase("load", func() {
		// The old release refuses writes now and then, until it has shortened its log and its history.
		for values.mib() < data {
			c.within(c.patience, "the old release to accept a write", func() error { return c.extend(values, bulkBatch) })
		}
		c.backUp(p, nil)
		c.awaitWrites()
	})
	write := func() {
		c.overwrite(values, values.items(8))
		c.load(values, values.mib()+2)
	}
	c.phase("upgrade", func() { c.Replace(p, harness.Program(t)) })
	c.phase("write", write)
	c.phase("back up", c.checkBackup)
	c.phase("write again", write)
}

// TestDiskFitsLargeUpdate checks that the files which a node can do without give way to a statement that rewrites most
// of a table.
func TestDiskFitsLargeUpdate(t *testing.T) {
	const data = 500
	c, rows := newTmpfsCluster(t, 1, recommendedDisk(data)), bulkRows("data")
	c.start()
	c.load(rows, data)
	update := bulkSQL("UPDATE data SET b = randomblob(16300) WHERE id % 5 < 3")
	update.header = http.Header{"Kiss-Statement-Timeout": {"60000"}}
	for range 3 {
		c.phase("update", func() { c.write(update) })
		c.phase("overwrite", func() { c.overwrite(rows, rows.count/8) })
	}
	c.phase("back up", c.checkBackup)
}

// TestDiskTooFullToStart checks that a node that has no room to restore its SQL database waits for that room.
func TestDiskTooFullToStart(t *testing.T) {
	const size = 700
	c, rows := newTmpfsCluster(t, 1, size), bulkRows("data")
	p := c.Nodes()[0]
	c.start()
	c.load(rows, 60)
	c.backUp(p, nil)
	const count = "SELECT count(*) FROM data"
	want := p.Query(t, count, 0)
	p.Stop()
	if err := os.Remove(filepath.Join(p.Dir, "sqlite", "rustkiss.db")); err != nil {
		t.Fatal(err)
	}
	resizeDisk(p, diskUsed(p)+2)
	c.launch(p)
	c.within(c.patience, "a failed start", func() error {
		if !p.Log().Contains("restarting the node") {
			return harness.ErrNotYet
		}
		return nil
	})
	resizeDisk(p, size)
	c.awaitEqual()
	if got := p.Query(t, count, 0); got != want {
		t.Errorf("the table has %s, want %s", got, want)
	}
}

// TestDiskSnapshotsServeLastRelease checks that the last release can install the snapshots of a node that is short of
// space, and can take that node's directory back. It also needs -release.
func TestDiskSnapshotsServeLastRelease(t *testing.T) {
	c, values, rows := newTmpfsCluster(t, 3, 2000), bulkKeys("data"), bulkRows("data")
	before := release.BuildLast(t)
	old := c.Nodes()[2]
	old.SetProgram(before.Program())
	resizeDisk(c.Nodes()[0], 640)
	resizeDisk(c.Nodes()[1], 640)
	c.start()
	c.awaitEqual()
	c.kill(old)
	c.load(values, 80)
	c.load(rows, 40)
	c.overwrite(values, values.count)
	c.turnLogOver()
	c.overwrite(rows, rows.count/100)
	c.launch(old)
	c.awaitEqual()
	if runs, _ := filepath.Glob(filepath.Join(old.Dir, "state", "*.run")); len(runs) < 2 {
		t.Errorf("%s has not received an incremental snapshot: it has the runs %v", old.ID, runs)
	}
	c.Replace(c.Nodes()[0], before.Program())
	c.awaitEqual()
	if c.gauges[c.Nodes()[0]].rebuilt.Load() {
		t.Error("the last release has refused the directory")
	}
}
