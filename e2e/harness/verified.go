package harness

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// StartVerified is like StartProcesses, but starts three nodes with a continuous backup. At the end of t, it starts
// the nodes that are down, and requires that kissvdb verify and kissvdb backup verify --replay succeed.
func StartVerified(t testing.TB, flags ...string) *Processes {
	t.Helper()
	backup := t.TempDir() + "/"
	c := StartProcesses(t, 3, append([]string{"--backup-to", backup}, flags...)...)
	t.Cleanup(func() {
		if !t.Failed() {
			c.Verify(backup)
		}
	})
	WaitFullBackup(t, backup)
	return c
}

// WaitFullBackup waits until a continuous backup has taken its first snapshot, after which a restore replays the log.
func WaitFullBackup(t testing.TB, backup string) {
	t.Helper()
	clienttest.WaitFor(t, "the first full backup", func() error {
		if snapshot, _ := filepath.Glob(filepath.Join(backup, "chunks", "*")); snapshot == nil {
			return ErrNotYet
		}
		return nil
	})
}

// Verify compares the nodes, stops them so that they complete the continuous backup, and replays that backup.
func (c *Processes) Verify(backup string) {
	nodes := map[string]*Client{}
	for _, p := range c.nodes {
		if !p.Up() {
			p.Start()
		}
		nodes[p.ID] = p.Client
	}
	c.WaitReady()
	CompareNodes(c.t, nodes)
	first := c.nodes[0]
	first.Run("verify", "--endpoints", first.URL, "--api-key", first.Key)
	_, last, err := first.Set(RequestContext(c.t), "last", "write")
	if err != nil {
		c.t.Fatal(err)
	}
	for _, p := range c.nodes {
		p.Stop()
	}
	first.Run("backup", "verify", backup, "--replay", "--to", fmt.Sprint(last))
}

// WaitBackedUp waits until the leader reports that the continuous backup has reached offset.
func (c *Processes) WaitBackedUp(offset uint64) {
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

var backupOffset = regexp.MustCompile(`(?m)^kissvdb_backup_offset (.+)$`)
