package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestClusterIsLost destroys first the leader and then all nodes. A cluster restored from the continuous
// backup must contain everything that was backed up.
func TestClusterIsLost(t *testing.T) {
	t.Parallel()
	backups := filepath.Join(t.TempDir(), "backups")
	c := harness.StartProcesses(t, 3, "--backup-to", backups)
	const rounds = 3
	for i := range rounds {
		_, offset, err := c.Followers()[0].Set(harness.RequestContext(t), fmt.Sprint("k", i), "v")
		if err != nil {
			t.Fatal(err)
		}
		c.WaitBackedUp(offset)
		if i == 0 {
			harness.WaitReadyz(t, c.Followers()[0].Client, true, "[+]backup ok\n")
			c.Leader().Kill()
		}
	}
	c.KillAll()

	c = harness.NewProcesses(t, 3, "--backup-to", backups)
	first := c.Nodes()[0]
	first.Run("restore", backups, "--data-dir", first.Dir)
	c.Start()
	for _, p := range c.Nodes() {
		for i := range rounds {
			if item, _, err := p.Get(harness.RequestContext(t), fmt.Sprint("k", i), ""); err != nil {
				t.Errorf("%s: cannot read a restored key: %+v, %v", p.ID, item, err)
			}
		}
	}
	_, offset, err := first.Set(harness.RequestContext(t), "after", "v")
	if err != nil {
		t.Fatal(err)
	}
	c.WaitBackedUp(offset)
}

// TestSIGTERMCompletesBackup checks that the continuous backup is complete if all nodes get SIGTERM at
// once, moments after the cluster was founded.
func TestSIGTERMCompletesBackup(t *testing.T) {
	t.Parallel()
	backups := filepath.Join(t.TempDir(), "backups")
	c := harness.StartProcesses(t, 3, "--backup-to", backups)
	const writes = 30
	for i := range writes {
		if _, _, err := c.Nodes()[i%3].Set(harness.RequestContext(t), fmt.Sprint("k", i), "v"); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range c.Nodes() {
		p.Signal(syscall.SIGTERM)
	}
	for _, p := range c.Nodes() {
		if err := p.Wait(harness.RequestTimeout); err != nil {
			t.Fatalf("%s: %v", p.ID, err)
		}
	}
	for _, offset := range []int{1, writes} {
		c.Nodes()[0].Run("inspect", backups, "--to", fmt.Sprint(offset))
	}
}

// TestRestoredBesideOldNodes checks that a restored node serves nothing while a node of the old cluster is
// running.
func TestRestoredBesideOldNodes(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "backup")
	c := harness.StartProcesses(t, 3)
	restored, second, third := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
	restored.Run("backup", file, "--endpoints", restored.URL)
	restored.Kill()
	restored.Run("restore", file, "--data-dir", restored.Dir+"-restored")
	if err := errors.Join(os.RemoveAll(restored.Dir), os.Rename(restored.Dir+"-restored", restored.Dir)); err != nil {
		t.Fatal(err)
	}
	restored.Start()
	clienttest.WaitFor(t, "the restored node to refuse a write", func() error {
		_, _, err := restored.Set(harness.RequestContext(t), "k", "v")
		if err == nil {
			t.Fatal("two clusters take writes")
		}
		if !strings.Contains(err.Error(), "another cluster") {
			return err
		}
		return nil
	})
	harness.WaitReadyz(t, restored.Client, false, "another cluster")
	refusal, err := http.Get(restored.URL + "/v1/state/k")
	if err != nil {
		t.Fatal(err)
	}
	refusal.Body.Close()
	if id := refusal.Header.Get("Kiss-Cluster"); id != "" {
		t.Errorf("it names cluster %s, so clients of the old one forget their writes", id)
	}
	if stream, err := restored.Stream(harness.RequestContext(t), 0); err == nil {
		stream.Close()
		t.Error("the restored node serves a stream")
	}
	// The old node stays ready, but reports a warning.
	harness.WaitReadyz(t, second.Client, true, "another cluster")

	for _, p := range []*harness.Process{second, third} {
		p.Kill()
		if err := os.RemoveAll(p.Dir); err != nil {
			t.Fatal(err)
		}
	}
	second.Start()
	harness.WaitReadyz(t, restored.Client, true, third.ID+" has no vote")
	third.Start()
	c.WaitReady()
}

// TestBackupFolderIsNotShared checks that a node warns if its BACKUP_TO is not the same directory as the
// leader's.
func TestBackupFolderIsNotShared(t *testing.T) {
	t.Parallel()
	c := harness.NewProcesses(t, 3)
	for _, p := range c.Nodes() {
		p.AddFlags("--backup-to", t.TempDir())
	}
	c.Start()
	harness.WaitReadyz(t, c.Followers()[0].Client, true, "is not shared")
}
