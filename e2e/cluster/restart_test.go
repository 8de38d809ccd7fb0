package cluster

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
)

func TestFullRestart(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	var offset uint64
	for i := range 50 {
		offset = c.Members()[i%3].MustSet(fmt.Sprintf("k%d", i%20), fmt.Sprint(i))
	}
	cluster, err := c.Members()[0].Cluster(c.Context())
	c.Must(err)
	for round := range 2 {
		for _, m := range c.Members() {
			if round == 0 {
				m.Stop()
			} else {
				m.Kill()
			}
		}
		for _, m := range c.Members() {
			m.Restart()
		}
		c.WaitApplied(offset)
		for _, m := range c.Members() {
			m.Expect("k9", "49", offset)
		}
		next := c.Leader().MustSet("after", fmt.Sprint(round))
		if next != offset+1 {
			t.Fatalf("first offset after restart %d is %d, want %d", round, next, offset+1)
		}
		offset = next
	}
	after, err := c.Members()[0].Cluster(c.Context())
	c.Must(err)
	if after.Cluster == "" || after.Cluster != cluster.Cluster {
		t.Errorf("cluster id was %q and is %q", cluster.Cluster, after.Cluster)
	}
}

// TestOneNode checks that a cluster of one node works. It runs the same code as a larger cluster, with a
// majority of one.
func TestOneNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1)
	m := c.Leader()
	offset := m.MustSet("k", "v")
	m.Kill()
	m.Restart()
	c.Leader()
	c.WaitApplied(offset)
	m.Expect("k", "v", offset)
	if next := m.MustSet("k", "w"); next != offset+1 {
		t.Errorf("offset after restart is %d, want %d", next, offset+1)
	}
}

// TestMemoryOnly checks that a node without a data directory and without peers can write and read a key.
func TestMemoryOnly(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1, harness.Options{Node: func(cfg *node.Config) { cfg.Dir, cfg.Peers, cfg.Events.Dir = "", nil, "" }})
	m := c.Leader()
	m.Expect("k", "v", m.MustSet("k", "v"))
}

// TestStartIsRefused checks that a node refuses to start, and gives the reason, if the data directory
// cannot be its own.
func TestStartIsRefused(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1)
	m := c.Leader()
	refused := func(name, want string, change func(*node.Config)) {
		t.Helper()
		cfg := m.Config
		change(&cfg)
		n, err := node.Open(cfg)
		if err == nil {
			n.Close(context.Background())
			t.Errorf("%s: the node started", name)
		} else if !strings.Contains(err.Error(), want) {
			t.Errorf("%s: refused with %q, which does not say %q", name, err, want)
		}
	}
	refused("locked directory", "in use", func(*node.Config) {})
	m.Stop()
	refused("directory of another node", `"n1"`, func(cfg *node.Config) {
		cfg.ID, cfg.Peers = "n9", []node.Peer{{ID: "n9", Address: cfg.PeerAddress}}
	})
	refused("directory is a file", "directory", func(cfg *node.Config) {
		cfg.Dir = t.TempDir() + "/file"
		c.Must(os.WriteFile(cfg.Dir, nil, 0o600))
	})
	// The refused starts must not have damaged the data.
	m.Restart()
	c.Leader()
}
