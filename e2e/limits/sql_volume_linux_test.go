package limits

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
)

// newSQLVolumeCluster starts nodes with large disks, whose SQL databases are on volumes of the given sizes in MiB.
// The first node leads.
func newSQLVolumeCluster(t *testing.T, sizes ...uint64) *diskCluster {
	c := configureSQLVolumes(t, sizes...)
	c.start()
	if first := c.Nodes()[0]; c.Leader() != first {
		first.Run("cluster", "lead", first.ID, "--endpoints", first.URL)
	}
	return c
}

// configureSQLVolumes is like newSQLVolumeCluster, but does not start the nodes.
func configureSQLVolumes(t *testing.T, sizes ...uint64) *diskCluster {
	c := newTmpfsCluster(t, len(sizes), 4096)
	for i, p := range c.Nodes() {
		dir := sqlVolumeOf(p)
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := unix.Mount("tmpfs", dir, "tmpfs", 0, tmpfsSize(sizes[i])); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
		p.SetEnv("SQLITE_DB_PATH="+filepath.Join(dir, "sql.db"), "RAFT_LOG_MAX_BYTES=16777216")
	}
	return c
}

func sqlVolumeOf(p *harness.Process) string { return p.Dir + "-sql" }

func sqlCopyOf(p *harness.Process) string { return filepath.Join(p.Dir, "raft/snapshots/sqlcopy.tmp") }

// fillSQLVolume creates a file that takes all free space on the SQL volume of p, which must be below 100 MiB.
func fillSQLVolume(p *harness.Process) (file string) {
	file = filepath.Join(sqlVolumeOf(p), "other")
	if err := os.WriteFile(file, make([]byte, 100<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		p.T().Fatalf("the volume is not full: %v", err)
	}
	return file
}

// awaitRows extends s to the given number of MiB, and repeats the writes that are refused.
func (c *diskCluster) awaitRows(s *bulkSet, mib int) {
	c.T().Helper()
	for s.mib() < mib {
		c.within(c.patience/3, "room for rows", func() error { return c.extend(s, bulkBatch/4) })
	}
}

// TestDiskOfSQLFills checks that a full SQL volume refuses only SQL that adds data, and that dropping a table helps.
func TestDiskOfSQLFills(t *testing.T) {
	for name, sizes := range map[string][]uint64{
		"single": {100}, "tiny": {24}, "cluster": {64, 64, 64}, "followers": {1024, 200, 200},
	} {
		t.Run(name, func(t *testing.T) {
			c, size := newSQLVolumeCluster(t, sizes...), int(sizes[len(sizes)-1])
			p := c.Nodes()[len(sizes)-1]
			first, second := bulkRows("first"), bulkRows("second")
			c.load(first, size/2)
			for range 3 {
				c.overwrite(first, first.count)
			}
			if c.send(insertMiB("first", size)) == nil {
				t.Fatal("a statement that exceeds the volume was accepted")
			}
			c.writeUntilFull("SQL tables", func() error { return c.extend(second, 8) })
			c.awaitWarning(p, "the disk of the SQL database")
			c.load(bulkKeys("keys"), 4)
			c.checkBackup()
			c.kill(p)
			c.launch(p)
			c.awaitEqual()
			c.write(bulkSQL("DROP TABLE IF EXISTS first"))
			c.awaitRows(second, size*3/4)
			c.awaitEqual()
		})
	}
}

// TestDiskOfSQLIsTaken checks that a node serves keys while other files take all space on its SQL volume.
func TestDiskOfSQLIsTaken(t *testing.T) {
	c, rows := newSQLVolumeCluster(t, 64), bulkRows("rows")
	p := c.Nodes()[0]
	c.load(rows, 8)
	other := fillSQLVolume(p)
	for range 2 {
		c.fillWith(rows, "SQL tables")
		c.load(bulkKeys("keys"), 2)
		c.checkBackup()
		c.kill(p)
		c.start()
	}
	os.Remove(other)
	c.awaitRows(rows, 24)
}

// TestDiskOfSQLOnOneNode checks that a majority takes SQL while one node has no room for it, and that this node
// recovers by itself once the table is dropped.
func TestDiskOfSQLOnOneNode(t *testing.T) {
	for _, variant := range []string{"entries", "snapshot"} {
		t.Run(variant, func(t *testing.T) {
			c, rows := newSQLVolumeCluster(t, 32, 256, 256), bulkRows("rows")
			small := c.Nodes()[0]
			c.target = c.Nodes()[1]
			c.load(rows, 4)
			if variant == "snapshot" {
				c.kill(small)
			}
			c.awaitRows(rows, 48)
			if variant == "snapshot" {
				c.turnLogOver()
				c.launch(small)
				c.within(c.patience, "the refusal of the snapshot", func() error {
					if _, report := small.Ready(t.Context()); !strings.Contains(report, "does not fit") {
						return errors.New(report)
					}
					return nil
				})
			}
			c.awaitUnready(small)
			c.write(bulkSQL("DROP TABLE IF EXISTS rows"))
			c.awaitEqual()
		})
	}
}

// TestDiskOfSQLWithoutCopy checks that a node needs no room to create the copy of its database in the data directory,
// where release 0.6.0 had none.
func TestDiskOfSQLWithoutCopy(t *testing.T) {
	c, rows := newSQLVolumeCluster(t, 128), bulkRows("rows")
	p := c.Nodes()[0]
	c.load(rows, 40)
	c.backUp(p, nil)
	c.overwrite(rows, 8)
	const digest = "SELECT count(*), sum(id * unicode(hex(substr(b, 1, 1)))) FROM rows"
	want := p.Query(t, digest, 0)
	c.kill(p)
	if err := os.RemoveAll(sqlCopyOf(p)); err != nil {
		t.Fatal(err)
	}
	before := diskUsed(p)
	c.start()
	if copied, _ := os.ReadDir(sqlCopyOf(p)); len(copied) < 5 || diskUsed(p) > before+20 {
		t.Errorf("the copy has %d files, and the disk use went from %d to %d MiB", len(copied), before, diskUsed(p))
	}
	// The next snapshot must also have the rows that the previous one lacked.
	c.backUp(p, nil)
	p.Stop()
	if err := os.Remove(filepath.Join(sqlVolumeOf(p), "sql.db")); err != nil {
		t.Fatal(err)
	}
	c.start()
	if got := p.Query(t, digest, 0); got != want {
		t.Errorf("the restored table has the digest %s, want %s", got, want)
	}
}

// TestDiskOfSQLHasRoomAgain checks that a node that could not restore its database keeps its data once there is room.
func TestDiskOfSQLHasRoomAgain(t *testing.T) {
	c := newSQLVolumeCluster(t, 64, 64, 64)
	p := c.Nodes()[2]
	c.load(bulkRows("rows"), 8)
	c.awaitEqual()
	c.backUp(p, nil)
	p.Stop()
	if err := os.Remove(filepath.Join(sqlVolumeOf(p), "sql.db")); err != nil {
		t.Fatal(err)
	}
	other := fillSQLVolume(p)
	if err := os.Truncate(other, 62<<20); err != nil {
		t.Fatal(err)
	}
	c.launch(p)
	c.awaitUnready(p)
	os.Remove(other)
	c.awaitEqual()
	if c.gauges[p].rebuilt.Load() {
		t.Error("the node has deleted its data, although it had room to restore the database")
	}
}

// TestDiskOfSQLIsShared checks that the temporary files of a query leave room for the log if the SQL volume is another
// mount of the same disk, as two volumes of a container usually are.
func TestDiskOfSQLIsShared(t *testing.T) {
	c := newTmpfsCluster(t, 1, 320)
	p := c.Nodes()[0]
	dir := filepath.Join(p.Dir, "mounted")
	if err := errors.Join(os.Mkdir(dir, 0o700), unix.Mount(dir, dir, "", unix.MS_BIND, "")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
	p.SetEnv("SQLITE_DB_PATH=" + filepath.Join(dir, "sql.db"))
	c.start()
	c.load(bulkRows("rows"), 2)
	const query = `WITH pairs AS MATERIALIZED (SELECT x.b FROM rows x, rows y WHERE y.id < 64)
		SELECT sum(length(b)) FROM pairs`
	if c.send(bulkPost("/v1/sql/query", map[string]any{"sql": query})) == nil {
		t.Error("a query with 128 MiB of temporary data has used the reserve of the data directory")
	}
	c.backUp(p, nil)
	if _, err := os.Stat(sqlCopyOf(p)); err == nil {
		t.Error("the node takes the mount for a disk with free space of its own")
	}
}

// TestDiskOfSQLRollsBack checks that release 0.6.0 frees the copy that it does not use. It also needs -release.
func TestDiskOfSQLRollsBack(t *testing.T) {
	c, rows := configureSQLVolumes(t, 128, 128, 128), bulkRows("rows")
	p, before := c.Nodes()[0], release.BuildCommit(t, "fb9f638")
	c.Nodes()[2].SetProgram(before.Program()) // A node can be rolled back only while a member runs the old version.
	c.start()
	for i, next := range []release.Tree{before, release.Current(t), before} {
		c.load(rows, 8*(i+1))
		c.awaitEqual()
		p.Run("backup", "verify", c.backUp(p, nil))
		c.Replace(p, next.Program())
		if _, err := os.Stat(sqlCopyOf(p)); (err == nil) == (next == before) {
			t.Errorf("the copy after change %d of the version: %v", i+1, err)
		}
	}
	c.awaitEqual()
	if c.gauges[p].rebuilt.Load() {
		t.Error("the node has discarded its directory")
	}
}
