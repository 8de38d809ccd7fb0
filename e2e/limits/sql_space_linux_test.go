package limits

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

const (
	sqlDiskMiB  = 600
	createBulk  = "CREATE TABLE IF NOT EXISTS bulk(b)"
	growBulk    = "INSERT INTO bulk SELECT randomblob(100000) FROM generate_series(1, 40)"
	plainFile   = "0" // These are values of PRAGMA auto_vacuum.
	shrinksFile = "2"
)

func mustExec(c *harness.Processes, statements ...string) (offset uint64) {
	c.T().Helper()
	for _, sql := range statements {
		var err error
		if offset, err = c.Nodes()[0].Exec(c.T(), sql); err != nil {
			c.T().Fatalf("%s: %v", sql, err)
		}
	}
	return offset
}

// checkSQLFiles checks that every node has an intact database whose auto_vacuum mode is kind.
func checkSQLFiles(c *harness.Processes, kind string) {
	c.T().Helper()
	offset := mustExec(c, "DROP TABLE IF EXISTS missing")
	for _, p := range c.Nodes() {
		got := p.Query(c.T(), "SELECT * FROM pragma_auto_vacuum, pragma_integrity_check", offset)
		if want := p.Query(c.T(), "SELECT "+kind+" auto_vacuum, 'ok' integrity_check", offset); got != want {
			c.T().Errorf("%s has %s, want %s", p.ID, got, want)
		}
	}
}

// diskUsed returns the number of MiB that are used on the node's file system.
func diskUsed(p *harness.Process) uint64 {
	p.T().Helper()
	var s unix.Statfs_t
	if err := unix.Statfs(p.Dir, &s); err != nil {
		p.T().Fatal(err)
	}
	return (s.Blocks - s.Bfree) * uint64(s.Bsize) >> 20
}

// resizeDisk sets the size of the node's file system, in MiB.
func resizeDisk(p *harness.Process, size uint64) {
	p.T().Helper()
	if err := unix.Mount("", p.Dir, "", unix.MS_REMOUNT, tmpfsSize(size)); err != nil {
		p.T().Fatal(err)
	}
}

// stopAndErase stops the node and removes all files from its file system.
func stopAndErase(p *harness.Process) {
	p.T().Helper()
	p.Stop()
	files, _ := filepath.Glob(filepath.Join(p.Dir, "*"))
	for _, file := range files {
		if err := os.RemoveAll(file); err != nil {
			p.T().Fatal(err)
		}
	}
}

func tmpfsSize(mib uint64) string { return fmt.Sprintf("size=%dm", mib) }

// awaitUsed waits until every node uses at most the given number of MiB on its file system.
func awaitUsed(c *harness.Processes, most uint64) {
	c.T().Helper()
	for _, p := range c.Nodes() {
		clienttest.WaitFor(c.T(), "the space of "+p.ID, func() error {
			if used := diskUsed(p); used > most {
				return fmt.Errorf("%d MiB are used", used)
			}
			return nil
		})
	}
}

// grow adds 4 MB to the table bulk.
func grow(c *harness.Processes) error {
	_, err := c.Nodes()[0].Exec(c.T(), growBulk)
	return err
}

// fillAndFree adds rows until the disks are full, removes the rows with a statement, and waits until writes resume.
func fillAndFree(c *harness.Processes, statement string) {
	c.T().Helper()
	p := c.Nodes()[0]
	mustExec(c, createBulk, "CREATE TABLE IF NOT EXISTS later AS SELECT 1 a")
	clienttest.WaitFor(c.T(), "a refusal that names the table's file", func() (err error) {
		for err == nil {
			err = grow(c)
		}
		return checkInsufficientStorage(err, "drop or empty SQL tables")
	})
	mustExec(c, statement)
	awaitUsed(c, 220)
	clienttest.WaitFor(c.T(), "writes to resume", func() error {
		_, _, err := p.Set(harness.RequestContext(c.T()), "k", "v")
		return err
	})
}

// TestSQLSpaceReturns checks that the space of deleted SQL data and of the WAL is returned to the file
// system, on a leader and on its followers.
func TestSQLSpaceReturns(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.NewProcesses(t, 3, "--sqlite-enabled")
	c.OnSmallMachines(tmpfsSize(sqlDiskMiB))
	c.Start()
	fillAndFree(c, "DROP TABLE bulk")
	awaitUsed(c, 60)

	// Write more than the disks can hold, while overlapping readers keep the WAL in use at all times.
	mustExec(c, createBulk, growBulk)
	post := func(route string, body, out any) {
		if _, err := c.Nodes()[0].Do(harness.RequestContext(t), http.MethodPost, "/v1/sql/"+route, body, out); err != nil {
			t.Fatal(err)
		}
	}
	var reader map[string]any
	begin := func() { post("begin", map[string]any{"mode": "read", "timeout_ms": 60_000}, &reader) }
	begin()
	for range 110 {
		previous := reader["transaction"]
		begin()
		mustExec(c, "UPDATE bulk SET b = randomblob(100000)")
		post("rollback", map[string]any{"transaction": previous}, nil)
	}
	post("rollback", map[string]any{"transaction": reader["transaction"]}, nil)
	awaitUsed(c, 80)
	checkSQLFiles(c, shrinksFile)
	c.CheckNeverRebuilt(t)
}

// TestFastSQLLeavesRoomForDeletes checks that deletes still work after SQL writes have filled a single
// node's disk so quickly that the node could measure its free space only a few times.
func TestFastSQLLeavesRoomForDeletes(t *testing.T) {
	t.Parallel()
	c := harness.NewProcesses(t, 1, "--sqlite-enabled")
	c.OnSmallMachines(harness.SmallDisk)
	c.Start()
	fillAndFree(c, "DELETE FROM bulk")
}

// TestReleaseSQLSpace takes a database of release 0.4.0, whose file cannot shrink, through an upgrade,
// full disks, and the conversion to a file that can shrink.
func TestReleaseSQLSpace(t *testing.T) {
	before, now := release.BuildCommit(t, "20ca275"), release.Current(t)
	c := harness.NewProcesses(t, 3, "--sqlite-enabled")
	c.OnSmallMachines(tmpfsSize(sqlDiskMiB))
	for _, p := range c.Nodes() {
		p.SetWrapper() // The program runs without the shell that sets its limits.
		p.SetProgram(before.Program())
	}
	c.Start()
	mustExec(c, createBulk, "CREATE TABLE kept AS SELECT 1 a", "DROP TABLE bulk")

	c.SkipTo(now.Program())
	c.WaitReady()
	checkSQLFiles(c, plainFile)

	// A wiped node must end up with the same kind of file as the other nodes.
	stopAndErase(c.Nodes()[0])
	c.Nodes()[0].Start()
	c.WaitReady()
	checkSQLFiles(c, plainFile)

	// Freeing disk space leaves a sparse file, which a node must be able to open again.
	fillAndFree(c, "DELETE FROM bulk")
	c.Replace(c.Nodes()[1], now.Program())
	// A new leader refuses writes until it has measured the free disk space itself.
	clienttest.WaitFor(t, "writes under the next leader", func() error { return grow(c) })
	mustExec(c, "DROP TABLE bulk")
	checkSQLFiles(c, plainFile)
	fillAndFree(c, "DROP TABLE bulk")
	checkSQLFiles(c, plainFile)
	c.CheckNeverRebuilt(t)

	file := filepath.Join(t.TempDir(), "backup")
	harness.Output(t, exec.Command(now.Program(), "backup", file, "--endpoints", c.Nodes()[0].URL))
	for _, p := range c.Nodes() {
		stopAndErase(p)
	}
	harness.Output(t, exec.Command(now.Program(), "restore", file, "--data-dir", c.Nodes()[0].Dir))
	for _, p := range c.Nodes() {
		p.Start()
	}
	c.WaitReady()
	mustExec(c, "DROP TABLE kept")
	checkSQLFiles(c, shrinksFile)
}
