package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

const (
	sqlDiskMiB  = 600
	createBulk  = "CREATE TABLE IF NOT EXISTS bulk(b)"
	growBulk    = "INSERT INTO bulk SELECT randomblob(100000) FROM generate_series(1, 40)"
	plainFile   = "0" // These are values of PRAGMA auto_vacuum.
	shrinksFile = "2"
)

func (c *Processes) mustExec(statements ...string) (offset uint64) {
	c.t.Helper()
	for _, sql := range statements {
		var err error
		if offset, err = c.nodes[0].exec(c.t, sql); err != nil {
			c.t.Fatalf("%s: %v", sql, err)
		}
	}
	return offset
}

// checkSQLFiles checks that every node has an intact database whose auto_vacuum mode is kind.
func (c *Processes) checkSQLFiles(kind string) {
	c.t.Helper()
	offset := c.mustExec("DROP TABLE IF EXISTS missing")
	for _, p := range c.nodes {
		got := p.query(c.t, "SELECT * FROM pragma_auto_vacuum, pragma_integrity_check", offset)
		if want := p.query(c.t, "SELECT "+kind+" auto_vacuum, 'ok' integrity_check", offset); got != want {
			c.t.Errorf("%s has %s, want %s", p.ID, got, want)
		}
	}
}

// diskUsed returns the number of MiB that are used on the node's file system.
func (p *Process) diskUsed() uint64 {
	p.t.Helper()
	var s unix.Statfs_t
	if err := unix.Statfs(p.Dir, &s); err != nil {
		p.t.Fatal(err)
	}
	return (s.Blocks - s.Bfree) * uint64(s.Bsize) >> 20
}

// resizeDisk sets the size of the node's file system, in MiB.
func (p *Process) resizeDisk(size uint64) {
	p.t.Helper()
	if err := unix.Mount("", p.Dir, "", unix.MS_REMOUNT, tmpfsSize(size)); err != nil {
		p.t.Fatal(err)
	}
}

// stopAndErase stops the node and removes all files from its file system.
func (p *Process) stopAndErase() {
	p.t.Helper()
	p.stop()
	files, _ := filepath.Glob(filepath.Join(p.Dir, "*"))
	for _, file := range files {
		if err := os.RemoveAll(file); err != nil {
			p.t.Fatal(err)
		}
	}
}

func tmpfsSize(mib uint64) string { return fmt.Sprintf("size=%dm", mib) }

// awaitUsed waits until every node uses at most the given number of MiB on its file system.
func (c *Processes) awaitUsed(most uint64) {
	c.t.Helper()
	for _, p := range c.nodes {
		clienttest.WaitFor(c.t, "the space of "+p.ID, func() error {
			if used := p.diskUsed(); used > most {
				return fmt.Errorf("%d MiB are used", used)
			}
			return nil
		})
	}
}

// grow adds 4 MB to the table bulk.
func (c *Processes) grow() error {
	_, err := c.nodes[0].exec(c.t, growBulk)
	return err
}

// fillAndFree adds rows until the disks are full, removes the rows with a statement, and waits until writes resume.
func (c *Processes) fillAndFree(statement string) {
	c.t.Helper()
	p := c.nodes[0]
	c.mustExec(createBulk, "CREATE TABLE IF NOT EXISTS later AS SELECT 1 a")
	clienttest.WaitFor(c.t, "a refusal that names the table's file", func() (err error) {
		for err == nil {
			err = c.grow()
		}
		return checkInsufficientStorage(err, "drop or empty SQL tables")
	})
	c.mustExec(statement)
	c.awaitUsed(220)
	clienttest.WaitFor(c.t, "writes to resume", func() error {
		_, _, err := p.Set(requestContext(c.t), "k", "v")
		return err
	})
}

// TestSQLSpaceReturns checks that the space of deleted SQL data and of the WAL is returned to the file
// system, on a leader and on its followers.
func TestSQLSpaceReturns(t *testing.T) {
	t.Parallel()
	c := newProcesses(t, 3, "--sqlite-enabled")
	c.onSmallMachines(tmpfsSize(sqlDiskMiB))
	c.start()
	c.fillAndFree("DROP TABLE bulk")
	c.awaitUsed(60)

	// Write more than the disks can hold, while overlapping readers keep the WAL in use at all times.
	c.mustExec(createBulk, growBulk)
	post := func(route string, body, out any) {
		if _, err := c.nodes[0].Do(requestContext(t), http.MethodPost, "/v1/sql/"+route, body, out); err != nil {
			t.Fatal(err)
		}
	}
	var reader map[string]any
	begin := func() { post("begin", map[string]any{"mode": "read", "timeout_ms": 60_000}, &reader) }
	begin()
	for range 110 {
		previous := reader["transaction"]
		begin()
		c.mustExec("UPDATE bulk SET b = randomblob(100000)")
		post("rollback", map[string]any{"transaction": previous}, nil)
	}
	post("rollback", map[string]any{"transaction": reader["transaction"]}, nil)
	c.awaitUsed(80)
	c.checkSQLFiles(shrinksFile)
	c.checkNeverRebuilt(t)
}

// TestFastSQLLeavesRoomForDeletes checks that deletes still work after SQL writes have filled a single
// node's disk so quickly that the node could measure its free space only a few times.
func TestFastSQLLeavesRoomForDeletes(t *testing.T) {
	t.Parallel()
	c := newProcesses(t, 1, "--sqlite-enabled")
	c.onSmallMachines(smallDisk)
	c.start()
	c.fillAndFree("DELETE FROM bulk")
}

// TestReleaseSQLSpace takes a database of release 0.4.0, whose file cannot shrink, through an upgrade,
// full disks, and the conversion to a file that can shrink.
func TestReleaseSQLSpace(t *testing.T) {
	before, now := buildCommit(t, "20ca275"), tree{bin: buildDir()}
	c := newProcesses(t, 3, "--sqlite-enabled")
	c.onSmallMachines(tmpfsSize(sqlDiskMiB))
	for _, p := range c.nodes {
		p.args = p.args[4:] // The program runs without the shell that sets its limits.
		p.args[0] = before.program()
	}
	c.start()
	c.mustExec(createBulk, "CREATE TABLE kept AS SELECT 1 a", "DROP TABLE bulk")

	c.skipTo(now)
	c.WaitReady()
	c.checkSQLFiles(plainFile)

	// A wiped node must end up with the same kind of file as the other nodes.
	c.nodes[0].stopAndErase()
	c.nodes[0].Start()
	c.WaitReady()
	c.checkSQLFiles(plainFile)

	// Freeing disk space leaves a sparse file, which a node must be able to open again.
	c.fillAndFree("DELETE FROM bulk")
	c.replace(c.nodes[1], now)
	// A new leader refuses writes until it has measured the free disk space itself.
	clienttest.WaitFor(t, "writes under the next leader", c.grow)
	c.mustExec("DROP TABLE bulk")
	c.checkSQLFiles(plainFile)
	c.fillAndFree("DROP TABLE bulk")
	c.checkSQLFiles(plainFile)
	c.checkNeverRebuilt(t)

	file := filepath.Join(t.TempDir(), "backup")
	output(t, exec.Command(now.program(), "backup", file, "--endpoints", c.nodes[0].URL))
	for _, p := range c.nodes {
		p.stopAndErase()
	}
	output(t, exec.Command(now.program(), "restore", file, "--data-dir", c.nodes[0].Dir))
	for _, p := range c.nodes {
		p.Start()
	}
	c.WaitReady()
	c.mustExec("DROP TABLE kept")
	c.checkSQLFiles(shrinksFile)
}
