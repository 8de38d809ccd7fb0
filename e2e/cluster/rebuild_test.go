package cluster

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/authority"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
)

// TestReadReplicaIsRebuilt checks that a damaged non-voter is rebuilt, remains a non-voter, and is
// identified by its certificate throughout.
func TestReadReplicaIsRebuilt(t *testing.T) {
	t.Parallel()
	const id = "reader"
	ca, _, err := authority.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c := harness.Start(t, 3, harness.Options{Node: func(cfg *node.Config) {
		cfg.NonVoter = cfg.ID == id
		dir := filepath.Join(filepath.Dir(cfg.Dir), cfg.ID+".certs")
		_, _, err := ca.Provide(dir, cfg.ID, nil, 24*time.Hour, false)
		if err != nil {
			t.Fatal(err)
		}
		certificate, authorities, err := authority.Load(dir)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Credentials = func() node.Credentials { return node.Credentials{Certificate: certificate, Authorities: authorities} }
	}})
	n := c.Join(id)
	harness.WaitReadyz(t, n.Client, true, "") // Earlier writes could reach the node in its snapshot instead of its log.
	n.MustSet("k", "a value that is easy to find")
	// Add another entry, because damage in the last entry would look like an unfinished write.
	offset := n.MustSet("l", "what follows")
	n.Stop()
	flipBit(t, glob(n, "raft", "log", "*.wal")[0], "easy to find")
	n.Restart()
	c.WaitApplied(offset)
	c.WaitFor("the end of the rebuild", func() error {
		if _, err := os.Stat(filepath.Join(n.Config.Dir, "REBUILD")); err == nil {
			return harness.ErrNotYet
		}
		return nil
	})
	if aside, _ := filepath.Glob(filepath.Join(n.Config.Dir, "damaged-*")); len(aside) != 1 {
		t.Errorf("set aside: %v", aside)
	}
	view, err := n.Cluster(c.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range view.Members {
		if m.Voter == (m.ID == id) {
			t.Errorf("%s: voter %v", m.ID, m.Voter)
		}
	}
}
