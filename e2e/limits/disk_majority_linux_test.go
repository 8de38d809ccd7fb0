package limits

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
	"github.com/kissvdb/kissvdb/e2e/harness/wan"
)

// These are the messages that a node logs when it installs a snapshot, and when it deletes its SQL database for it.
const (
	installMessage = "dropped the data in memory to install a snapshot"
	vacateMessage  = "deleting the SQL database"
)

// startLedByFirst starts three nodes with a short log and the given settings, and makes the first node the leader.
func (c *diskCluster) startLedByFirst(settings ...string) (leader, other, late *harness.Process) {
	for _, p := range c.Nodes() {
		p.SetEnv("RAFT_LOG_MAX_BYTES=16777216")
		p.AddEnv(settings...)
	}
	c.start()
	c.lead(c.Nodes()[0])
	return c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
}

func (c *diskCluster) lead(p *harness.Process) {
	p.Run("cluster", "lead", p.ID, "--endpoints", p.URL)
	c.target = p
}

// resumeWith starts p, which the cluster needs for a majority, and writes through each running node.
func (c *diskCluster) resumeWith(p *harness.Process) {
	others := c.Up()
	c.launch(p)
	for _, through := range append(others, p) {
		c.phase("write through "+through.ID, func() {
			c.within(c.patience, "a write through "+through.ID, func() error {
				_, _, err := through.Set(harness.RequestContext(c.T()), "resumed", through.ID)
				return err
			})
		})
	}
	c.awaitEqual()
	if c.gauges[p].rebuilt.Load() {
		c.T().Errorf("%s has given up its data", p.ID)
	}
}

// snapshotTwice leaves p with two current snapshots, which share their files.
func (c *diskCluster) snapshotTwice(p *harness.Process) {
	for range 2 {
		c.awaitEqual()
		c.backUp(p, nil)
	}
}

func (c *diskCluster) awaitLog(p *harness.Process, message string) {
	c.T().Helper()
	c.within(c.patience, fmt.Sprintf("%s to log %q", p.ID, message), func() error {
		if !p.Log().Contains(message) {
			return harness.ErrNotYet
		}
		return nil
	})
}

// TestDiskOfNeededVoter checks that a voter with a short disk installs a snapshot while no write can commit without
// it. With the larger table, the voter has to delete its SQL database first.
func TestDiskOfNeededVoter(t *testing.T) {
	for name, data := range map[string]int{"fits": 100, "vacates": 350} {
		t.Run(name, func(t *testing.T) {
			c, rows := newTmpfsCluster(t, 3, 3000), bulkRows("data")
			leader, _, late := c.startLedByFirst()
			c.load(rows, data)
			c.snapshotTwice(late)
			c.kill(late)
			resizeDisk(late, uint64(2*data+360)) // The table and its snapshot leave about 340 MiB free.
			c.overwrite(rows, bulkBatch)
			c.turnLogOver()
			c.kill(leader)
			c.resumeWith(late)
			c.awaitLog(late, installMessage)
		})
	}
}

// TestDiskReplayMakesRoom checks that a restarted voter replays its own log to make room for a snapshot. Only then can
// it replace its own snapshot, which holds a table that has been dropped.
func TestDiskReplayMakesRoom(t *testing.T) {
	c := newTmpfsCluster(t, 3, 3000)
	c.resumeWith(c.killAfterDrop())
}

// TestDiskLastEntryMakesRoom is like TestDiskReplayMakesRoom, but the voter has lost the record that it had applied the
// deletion, as after a power failure.
func TestDiskLastEntryMakesRoom(t *testing.T) {
	c := newTmpfsCluster(t, 3, 3000)
	late := c.killAfterDrop()
	if err := os.Remove(filepath.Join(late.Dir, "raft", "applied")); err != nil {
		t.Fatal(err)
	}
	c.resumeWith(late)
}

// killAfterDrop leaves the cluster in need of a voter whose log ends with the deletion of a large table.
func (c *diskCluster) killAfterDrop() (late *harness.Process) {
	leader, _, late := c.startLedByFirst()
	c.load(bulkRows("dropped"), 300)
	c.snapshotTwice(late)
	c.target = late // The voter answers once it has applied the statement, and is killed before its next snapshot.
	c.write(bulkSQL("DROP TABLE IF EXISTS dropped"))
	c.kill(late)
	resizeDisk(late, 800)
	c.load(bulkKeys("data"), 300)
	c.turnLogOver()
	c.kill(leader)
	return late
}

// TestDiskReplayBeatsThinLink checks that a voter that has missed slow statements gets them as entries. A snapshot
// would take a minute on its link, during which the cluster could not write.
func TestDiskReplayBeatsThinLink(t *testing.T) {
	c := newTmpfsCluster(t, 3, 2000)
	network := c.Separate(wan.Shape{})
	_, other, late := c.startLedByFirst()
	c.load(bulkRows("data"), 120)
	c.write(bulkSQL("CREATE TABLE IF NOT EXISTS counts(n)"))
	c.awaitEqual()
	c.kill(late)
	slow := bulkSQL(`INSERT INTO counts WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000000)
		SELECT count(*) FROM n`)
	slow.header = http.Header{"Kiss-Statement-Timeout": {"60000"}}
	for began := time.Now(); time.Since(began) < 30*time.Second; {
		c.write(slow)
	}
	c.backUp(c.Leader(), nil)
	network.SetShape(wan.Shape{BitsPerSecond: 20e6})
	c.kill(other)
	c.patience *= 2
	c.resumeWith(late)
	if late.Log().Contains(installMessage) {
		t.Errorf("%s has received a snapshot, although the log has its entries", late.ID)
	}
}

// outgrow leaves the third node behind with a disk that can hold the cluster's snapshot, but cannot restore it.
func (c *diskCluster) outgrow() (small *harness.Process) {
	resizeDisk(c.Nodes()[2], 600)
	leader, other, small := c.startLedByFirst()
	rows := bulkRows("data")
	c.write(bulkSQL("CREATE TABLE IF NOT EXISTS kept AS SELECT 1 a"))
	c.load(rows, 20)
	c.awaitEqual()
	c.kill(small)
	c.load(rows, 350)
	c.turnLogOver()
	// The restart ends the old leader's pending message, so that the small node replays its log only for the snapshot.
	c.kill(leader)
	c.launch(leader)
	c.WaitReady()
	c.lead(other)
	c.launch(small)
	return small
}

// TestDiskRefusesOversizedSnapshot checks that a follower keeps its data if it could not restore the leader's snapshot.
func TestDiskRefusesOversizedSnapshot(t *testing.T) {
	c := newTmpfsCluster(t, 3, 3000)
	small := c.outgrow()
	c.awaitLog(small, "refusing the leader's snapshot")
	if small.Log().Contains(vacateMessage) {
		t.Fatalf("%s has deleted its database", small.ID)
	}
	c.write(bulkSQL("DROP TABLE IF EXISTS data"))
	c.phase("recover", c.awaitEqual)
}

// TestDiskStrandedNodeRecovers upgrades only a node that release 0.6.0 has left with a snapshot that it cannot
// restore. It also needs -release.
func TestDiskStrandedNodeRecovers(t *testing.T) {
	for _, remedy := range []string{"drop", "enlarge"} {
		t.Run(remedy, func(t *testing.T) {
			c, before := newTmpfsCluster(t, 3, 3000), release.BuildCommit(t, "fb9f638")
			current := c.Nodes()[0].Program()
			for _, p := range c.Nodes() {
				p.SetProgram(before.Program())
			}
			small := c.outgrow()
			c.awaitLog(small, "failed to restore snapshot")
			c.kill(small)
			small.SetProgram(current)
			c.launch(small)
			harness.WaitReadyz(t, small.Client, false, "has no room to restore its snapshot")
			_, _, err := small.Get(harness.RequestContext(t), "padding0", "")
			if f, ok := errors.AsType[*harness.Failure](err); !ok || f.Status != http.StatusServiceUnavailable {
				t.Errorf("a read on a node without data returned %v", err)
			}
			if remedy == "drop" {
				c.write(bulkSQL("DROP TABLE IF EXISTS data"))
			} else {
				resizeDisk(small, 3000)
			}
			c.phase("recover", c.awaitEqual)
			if remedy == "enlarge" && c.gauges[small].rebuilt.Load() {
				t.Errorf("%s has given up its data without need", small.ID)
			}
		})
	}
}
