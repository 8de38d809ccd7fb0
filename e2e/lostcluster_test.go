package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/ports"
)

var backupOffset = regexp.MustCompile(`(?m)^kissvdb_backup_offset (.+)$`)

// waitBackedUp waits until the continuous backup has an offset, as the leader says.
func (c *Processes) waitBackedUp(offset uint64) {
	c.t.Helper()
	clienttest.WaitFor(c.t, "the continuous backup", func() error {
		response, err := http.Get(c.Leader().URL + "/v1/metrics")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if err != nil {
			return err
		}
		found := backupOffset.FindSubmatch(text)
		if found == nil {
			return fmt.Errorf("no metric in %d bytes", len(text))
		}
		if at, err := strconv.ParseFloat(string(found[1]), 64); err != nil || uint64(at) < offset {
			return fmt.Errorf("%s, not %d: %w", found[1], offset, err)
		}
		return nil
	})
}

// command runs a command of the program.
func (p *Process) command(args ...string) {
	p.t.Helper()
	if out, err := exec.Command(p.args[0], args...).CombinedOutput(); err != nil {
		p.t.Fatalf("%s: %v\n%s", args, err, out)
	}
}

// TestClusterIsLost: first the leader is lost, then all machines. From the continuous backup
// comes a cluster with everything that was in it.
func TestClusterIsLost(t *testing.T) {
	t.Parallel()
	backups := filepath.Join(t.TempDir(), "backups")
	c := StartProcesses(t, 3, "--backup-to", backups)
	const rounds = 3
	for i := range rounds {
		_, offset, err := c.Followers()[0].Set(requestContext(t), fmt.Sprint("k", i), "v")
		if err != nil {
			t.Fatal(err)
		}
		c.waitBackedUp(offset)
		if i == 0 {
			waitReadyz(t, c.Followers()[0].Client, true, "[+]backup ok\n")
			c.Leader().Kill()
		}
	}
	c.end()

	c = newProcesses(t, 3, "--backup-to", backups)
	first := c.nodes[0]
	first.command("restore", backups, "--data-dir", first.Dir)
	c.start()
	for _, p := range c.nodes {
		for i := range rounds {
			if item, _, err := p.Get(requestContext(t), fmt.Sprint("k", i), ""); err != nil {
				t.Errorf("%s: %+v, %v", p.ID, item, err)
			}
		}
	}
	_, offset, err := first.Set(requestContext(t), "after", "v")
	if err != nil {
		t.Fatal(err)
	}
	c.waitBackedUp(offset)
}

// TestSIGTERMCompletesBackup: all nodes stop at once, moments after the cluster was founded.
func TestSIGTERMCompletesBackup(t *testing.T) {
	t.Parallel()
	backups := filepath.Join(t.TempDir(), "backups")
	c := StartProcesses(t, 3, "--backup-to", backups)
	const writes = 30
	for i := range writes {
		if _, _, err := c.nodes[i%3].Set(requestContext(t), fmt.Sprint("k", i), "v"); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range c.nodes {
		p.Signal(syscall.SIGTERM)
	}
	for _, p := range c.nodes {
		if err := p.Wait(requestTimeout); err != nil {
			t.Fatalf("%s: %v", p.ID, err)
		}
	}
	for _, offset := range []int{1, writes} {
		c.nodes[0].command("inspect", backups, "--to", fmt.Sprint(offset))
	}
}

// TestRestoredBesideOldNodes: the restored node yields while the old cluster may serve, and no
// longer once it has the majority.
func TestRestoredBesideOldNodes(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "backup")
	c := StartProcesses(t, 3)
	restored, second, third := c.nodes[0], c.nodes[1], c.nodes[2]
	restored.command("backup", file, "--endpoints", restored.URL)
	restored.Kill()
	restored.command("restore", file, "--data-dir", restored.Dir+"-restored")
	if err := errors.Join(os.RemoveAll(restored.Dir), os.Rename(restored.Dir+"-restored", restored.Dir)); err != nil {
		t.Fatal(err)
	}
	restored.Start()
	clienttest.WaitFor(t, "the restored node to refuse a write", func() error {
		_, _, err := restored.Set(requestContext(t), "k", "v")
		if err == nil {
			t.Fatal("two clusters take writes")
		}
		if !strings.Contains(err.Error(), "another cluster") {
			return err
		}
		return nil
	})
	waitReadyz(t, restored.Client, false, "another cluster")
	waitReadyz(t, second.Client, true, "")

	second.Kill()
	if err := os.RemoveAll(second.Dir); err != nil {
		t.Fatal(err)
	}
	third.Signal(syscall.SIGSTOP) // or it could send its data to the empty node
	second.Start()
	waitReadyz(t, second.Client, true, "")
	third.Signal(syscall.SIGCONT)
	waitReadyz(t, restored.Client, true, "another cluster") // a warning about the third
	third.Kill()
	c.WaitReady()
}

// TestBackupFolderIsNotShared: the node whose BACKUP_TO is another folder than the leader's warns.
func TestBackupFolderIsNotShared(t *testing.T) {
	t.Parallel()
	c := newProcesses(t, 3)
	for _, p := range c.nodes {
		p.args = append(p.args, "--backup-to", t.TempDir())
	}
	c.start()
	waitReadyz(t, c.Followers()[0].Client, true, "is not shared")
}

// TestUndoMistake runs the commands of the manual, in a shell that has the cluster's settings:
// what was dropped comes back whole, and what was written since stays.
func TestUndoMistake(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("the manual uses jq")
	}
	backups := filepath.Join(t.TempDir(), "backups")
	c := StartProcesses(t, 1, "--backup-to", backups, "--sqlite-enabled")
	n, walk := c.nodes[0], newWalkthrough(t)
	walk.use(c)
	walk.environ = append(walk.environ, "BACKUP_TO="+backups, "DATA_DIR="+n.Dir)
	offset := func() uint64 {
		offset, err := n.Do(requestContext(t), "GET", "/v1/state?limit=1", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		return offset
	}
	const schema = `CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT UNIQUE); CREATE INDEX by_item ON orders (item DESC);
		CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT);`
	walk.try(`kissvdb doc put books 1 '{"v":"old"}'; kissvdb doc put -- books '-a b' '{"v":9007199254740993}'
		kissvdb sql "`+schema+` INSERT INTO orders VALUES (7, 'pen'); INSERT INTO customers VALUES (1, 'old'), (2, 'old')"`, "")
	moment := offset()
	walk.try(`kissvdb doc del books --all; kissvdb sql 'DROP TABLE orders; DELETE FROM customers'
		kissvdb doc put books 1 '{"v":"new"}'; kissvdb sql "INSERT INTO customers VALUES (1, 'new')"`, "")
	c.waitBackedUp(offset())

	_, section, _ := strings.Cut(readPage(t, "docs/BACKUP.md"), "## Undo a mistake")
	section, _, _ = strings.Cut(section, "\n## ")
	side := ports.Addresses(t, 2)
	recipe := strings.NewReplacer("/mnt/backups", backups, "2026-12-18T10:29:59Z", fmt.Sprint(moment), "9950", portOf(side[0]), "127.0.0.1:9951", side[1], "sleep 1", "sleep 0.1").
		Replace(strings.Join(regexp.MustCompile(`(?m)^    .*$`).FindAllString(section, -1), "\n"))
	// The second node must not keep the shell's output open. The last command rejects the row that exists.
	walk.try(strings.Replace(recipe, " &\n", " >&2 &\n", 1)+" || [ $? = 1 ]", "")
	walk.try(`kissvdb export doc/books; kissvdb sql 'SELECT * FROM orders INDEXED BY by_item; SELECT * FROM customers'
		kissvdb sql "INSERT OR IGNORE INTO orders VALUES (7, 'ink'), (8, 'pen')"
		kissvdb backup list "$BACKUP_TO" -o jsonl | jq -r .cluster | sort -u | wc -l`,
		`{"_id":"-a b","v":9007199254740993} {"_id":"1","v":"new"} 7 pen 1 new 2 old 0 rows changed 1`)
}
