package replication

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/storage"
)

// startLedger starts a single node with a ledger as its state machine. The ledger has no lock, so a test may read
// it only while no write is in progress.
func startLedger(t *testing.T, dir string) (*testNode, *ledger) {
	t.Helper()
	l := openLedger(t, t.TempDir())
	cfg := testConfig("n1", freeAddr(t), dir, l, slog.New(slog.NewTextHandler(t.Output(), nil)))
	r, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close(context.Background()) })
	return &testNode{id: "n1", Replica: r}, l
}

// diskOf returns the total size of the files below dir, counting hard links to the same file once.
func diskOf(t *testing.T, dir string) (n int64) {
	t.Helper()
	var seen []os.FileInfo
	err := filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
		same := func(other os.FileInfo) bool { return os.SameFile(info, other) }
		if err == nil && !info.IsDir() && !slices.ContainsFunc(seen, same) {
			seen = append(seen, info)
			n += info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestTrimFreesSpace checks that Trim frees the files that the state machine has deleted, by removing the
// snapshots that link to them.
func TestTrimFreesSpace(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n, _ := startLedger(t, dir)
	snapshots := filepath.Join(dir, "snapshots")
	big := strings.Repeat("x", 10_000)
	for range 2 {
		for range 5 {
			propose(t, n, big)
		}
		if err := n.Snapshots.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	// Each snapshot also holds the result of the last write, which is as long as the record.
	if got, disk := namesIn(t, snapshots), diskOf(t, snapshots); len(got) != 2 || disk < 100_000 || disk > 130_000 {
		t.Errorf("%d bytes of snapshots in %v: two links to one file were to be expected", disk, got)
	}
	propose(t, n, "small")
	propose(t, n, "vacuum")
	for range 2 { // Trim must also work if nothing has changed since the last call.
		if err := n.Snapshots.Trim(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got, disk := namesIn(t, snapshots), diskOf(t, snapshots); len(got) != 1 || disk > 10_000 {
			t.Errorf("%d bytes of snapshots in %v", disk, got)
		}
	}
	propose(t, n, "after")
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	n, l := startLedger(t, dir)
	propose(t, n, "again")
	if got := l.lines(); !slices.Equal(got, []string{"small", "after", "again"}) {
		t.Errorf("lines = %q", got)
	}
}

// TestTrimWithNothingApplied checks that Trim keeps the snapshot from which a node has started if the node
// has applied nothing since, here for lack of a quorum.
func TestTrimWithNothingApplied(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	n := c.follower()
	for i := range 3 {
		propose(t, n, fmt.Sprint(i))
		if err := n.Snapshots.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for id := range c.nodes {
		c.stop(id)
	}
	before := snapshotsOf(t, n.dir)
	c.start(n.id, nil)
	for range 2 {
		if err := n.Snapshots.Trim(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := namesIn(t, filepath.Join(n.dir, "snapshots")); len(got) != 1 || got[0] != before[0].ID {
			t.Errorf("folders = %v, were %v", got, before)
		}
	}
	if got := n.tape.records(t); len(got) != 3 {
		t.Errorf("records = %q", got)
	}
}

func TestTrimWithoutSnapshots(t *testing.T) {
	t.Parallel()
	for name, tune := range map[string]func(*Config){
		"in memory": func(cfg *Config) { cfg.Dir, cfg.Cluster.Peers = "", nil },
		"never founded": func(cfg *Config) {
			cfg.Cluster.Peers = append(cfg.Cluster.Peers, Member{ID: "n2", Address: "127.0.0.1:1"}, Member{ID: "n3", Address: "127.0.0.1:2"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 1, tune)
			if err := c.nodes["n1"].Snapshots.Trim(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestSnapshotEndsWithItsContext(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1, nil).nodes["n1"]
	propose(t, n, "1")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	// The snapshot may finish before the cancellation is noticed.
	if err := n.Snapshots.Take(ctx); err != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("err = %v", err)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := n.Snapshots.Trim(t.Context()); !errors.Is(err, raft.ErrRaftShutdown) {
		t.Errorf("after Close: %v", err)
	}
}

// TestLogWithoutVote checks that Open fails, on every attempt, if a node has lost its stored term and vote.
func TestLogWithoutVote(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	propose(t, c.nodes["n1"], "1")
	c.stop("n1")
	must(t, os.Remove(filepath.Join(c.nodes["n1"].dir, "stable.copy")))
	for range 2 {
		r, err := Open(testConfig("n1", freeAddr(t), c.nodes["n1"].dir, &tape{}, slog.New(slog.DiscardHandler)))
		if err == nil {
			must(t, r.Close(t.Context()))
		}
		if !errors.Is(err, storage.ErrDamaged) {
			t.Fatalf("opened with %v", err)
		}
	}
}

// TestDamagedSnapshotHeader checks that Open reports damage, and not a snapshot of another program.
func TestDamagedSnapshotHeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	n := c.nodes["n1"]
	propose(t, n, "1")
	must(t, n.Snapshots.Take(t.Context()))
	c.stop("n1")
	paths, err := filepath.Glob(filepath.Join(n.dir, "snapshots", "*", "data"))
	must(t, err)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		must(t, err)
		data[0] ^= 1
		must(t, os.WriteFile(path, data, 0o600))
	}
	r, err := Open(testConfig("n1", freeAddr(t), n.dir, &tape{}, slog.New(slog.DiscardHandler)))
	if err == nil {
		must(t, r.Close(t.Context()))
	}
	if !errors.Is(err, storage.ErrDamaged) {
		t.Fatalf("opened with %v", err)
	}
}
