package e2e

import (
	"fmt"
	"path/filepath"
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
			c.verify(backup)
		}
	})
	awaitFullBackup(t, backup)
	return c
}

// awaitFullBackup waits until a continuous backup has taken its first snapshot, after which a restore replays the log.
func awaitFullBackup(t testing.TB, backup string) {
	t.Helper()
	clienttest.WaitFor(t, "the first full backup", func() error {
		if snapshot, _ := filepath.Glob(filepath.Join(backup, "chunks", "*")); snapshot == nil {
			return errNotYet
		}
		return nil
	})
}

// verify compares the nodes, stops them so that they complete the continuous backup, and replays that backup.
func (c *Processes) verify(backup string) {
	nodes := map[string]*Client{}
	for _, p := range c.nodes {
		if !p.Up() {
			p.Start()
		}
		nodes[p.ID] = p.Client
	}
	c.WaitReady()
	compareNodes(c.t, nodes)
	first := c.nodes[0]
	first.command("verify", "--endpoints", first.URL)
	_, last, err := first.Set(requestContext(c.t), "last", "write")
	if err != nil {
		c.t.Fatal(err)
	}
	for _, p := range c.nodes {
		p.stop()
	}
	first.command("backup", "verify", backup, "--replay", "--to", fmt.Sprint(last))
}
