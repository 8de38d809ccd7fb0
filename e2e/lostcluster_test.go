package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

var backupOffset = regexp.MustCompile(`(?m)^kissvdb_backup_offset (.+)$`)

// waitBackedUp waits until the leader reports that the continuous backup has reached offset.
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

// TestClusterIsLost destroys first the leader and then all nodes. A cluster restored from the continuous
// backup must contain everything that was backed up.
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
				t.Errorf("%s: cannot read a restored key: %+v, %v", p.ID, item, err)
			}
		}
	}
	_, offset, err := first.Set(requestContext(t), "after", "v")
	if err != nil {
		t.Fatal(err)
	}
	c.waitBackedUp(offset)
}

// TestSIGTERMCompletesBackup checks that the continuous backup is complete if all nodes get SIGTERM at
// once, moments after the cluster was founded.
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

// TestRestoredBesideOldNodes checks that a restored node serves nothing while a node of the old cluster is
// running.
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
	refusal, err := http.Get(restored.URL + "/v1/state/k")
	if err != nil {
		t.Fatal(err)
	}
	refusal.Body.Close()
	if id := refusal.Header.Get("Kiss-Cluster"); id != "" {
		t.Errorf("it names cluster %s, so clients of the old one forget their writes", id)
	}
	if stream, err := restored.Stream(requestContext(t), 0); err == nil {
		stream.Close()
		t.Error("the restored node serves a stream")
	}
	// The old node stays ready, but reports a warning.
	waitReadyz(t, second.Client, true, "another cluster")

	for _, p := range []*Process{second, third} {
		p.Kill()
		if err := os.RemoveAll(p.Dir); err != nil {
			t.Fatal(err)
		}
	}
	second.Start()
	waitReadyz(t, restored.Client, true, third.ID+" has no vote")
	third.Start()
	c.WaitReady()
}

// TestBackupFolderIsNotShared checks that a node warns if its BACKUP_TO is not the same directory as the
// leader's.
func TestBackupFolderIsNotShared(t *testing.T) {
	t.Parallel()
	c := newProcesses(t, 3)
	for _, p := range c.nodes {
		p.args = append(p.args, "--backup-to", t.TempDir())
	}
	c.start()
	waitReadyz(t, c.Followers()[0].Client, true, "is not shared")
}
