package limits

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// startBackedUp starts a node with a log of 32 MiB and a continuous backup, on a disk of the given size in MiB.
func startBackedUp(t *testing.T, size int) (c *diskCluster, p *harness.Process, target string) {
	c = newTmpfsCluster(t, 1, size)
	p, target = c.Nodes()[0], filepath.Join(c.scratch, "continuous")
	p.AddFlags("--backup-to", target+"/")
	p.SetEnv(fmt.Sprint("RAFT_LOG_MAX_BYTES=", 32<<20))
	c.start()
	c.load(bulkKeys("first"), 1)
	c.awaitBackedUp(p)
	return c, p, target
}

// awaitBackedUp waits until the continuous backup has the latest change of p.
func (c *diskCluster) awaitBackedUp(p *harness.Process) {
	t := c.T().(*testing.T)
	last := p.Offset(t)
	c.within(c.patience, "the continuous backup", func() error {
		if saved := uint64(harness.MetricValue(t, p, "kissvdb_backup_offset")); saved < last {
			return fmt.Errorf("it has reached offset %d of %d", saved, last)
		}
		return nil
	})
}

// awaitWarning waits until p is ready and has the given text in /readyz.
func (c *diskCluster) awaitWarning(p *harness.Process, text string) {
	c.T().Helper()
	c.within(c.patience/3, "a warning of "+p.ID, func() error {
		if ready, report := p.Ready(c.T().Context()); !ready || !strings.Contains(report, text) {
			return errors.New(report)
		}
		return nil
	})
}

// withoutTarget calls write while the target of the backup is unusable. It then kills and restarts p.
func (c *diskCluster) withoutTarget(p *harness.Process, target string, write func()) {
	if err := errors.Join(os.Rename(target, target+".away"), os.WriteFile(target, nil, 0o600)); err != nil {
		c.T().Fatal(err)
	}
	write()
	c.kill(p)
	if err := errors.Join(os.Remove(target), os.Rename(target+".away", target)); err != nil {
		c.T().Fatal(err)
	}
	c.start()
	c.awaitBackedUp(p)
}

// TestDiskCleanupSparesBackup checks that a cleanup for which nothing waits keeps the entries that the backup lacks.
func TestDiskCleanupSparesBackup(t *testing.T) {
	c, p, target := startBackedUp(t, 380)
	inBurst := p.Offset(t) + bulkBatch
	c.withoutTarget(p, target, func() {
		c.load(bulkKeys("burst"), 16)
		// Each round of the cleaner leaves one snapshot, and then compacts the log.
		for range 2 {
			c.load(bulkKeys("last"), 1)
			c.backUp(p, nil)
			c.within(c.patience, "a cleanup", func() error {
				if all, err := os.ReadDir(filepath.Join(p.Dir, "raft", "snapshots")); len(all) != 1 {
					return errors.Join(err, fmt.Errorf("there are %d snapshots", len(all)))
				}
				return nil
			})
		}
	})
	p.Run("backup", "verify", target, "--replay", "--to", fmt.Sprint(inBurst))
	if _, report := p.Ready(t.Context()); strings.Contains(report, "has a gap") {
		t.Errorf("the node warns of a gap: %s", report)
	}
}

// TestDiskBackupGapIsReported checks that the log, /readyz and backup verify report a gap, and that neither of the
// latter two fails because of it.
func TestDiskBackupGapIsReported(t *testing.T) {
	const gap = "has a gap"
	c, p, target := startBackedUp(t, 1024)
	after := p.Offset(t)
	c.withoutTarget(p, target, c.turnLogOver)
	if !p.Log().Contains(gap) {
		t.Error("the node has not logged the gap")
	}
	out, err := exec.Command(p.Program(), "backup", "verify", target).CombinedOutput()
	if err != nil || !strings.Contains(string(out), fmt.Sprintf("%s: moments between offset %d ", gap, after)) {
		t.Errorf("backup verify does not warn of a gap after offset %d: %v\n%s", after, err, out)
	}
	c.awaitWarning(p, gap)
	c.kill(p)
	c.start()
	c.awaitWarning(p, gap)
}

// TestDiskBackupBeginsWithoutGap checks that no gap is reported when a target of plain backups first gets a log.
func TestDiskBackupBeginsWithoutGap(t *testing.T) {
	c := newTmpfsCluster(t, 1, 1024)
	p, target := c.Nodes()[0], filepath.Join(c.scratch, "backups")+"/"
	p.SetEnv(fmt.Sprint("RAFT_LOG_MAX_BYTES=", 16<<20))
	c.start()
	c.load(bulkKeys("first"), 1)
	p.Run("backup", target, "--endpoints", p.URL)
	c.turnLogOver()
	p.Stop()
	p.AddFlags("--backup-to", target)
	c.start()
	c.awaitBackedUp(p)
	if _, report := p.Ready(t.Context()); strings.Contains(report, "has a gap") {
		t.Errorf("the node warns of a gap: %s", report)
	}
}
