package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness/disk"
)

// plainDisks is a platform that runs the nodes as processes on the real file system, without simulated
// disks.
type plainDisks struct{ processes }

func (plainDisks) mount(string) (*disk.Disk, error) { return nil, disk.ErrUnavailable }

// TestDamageInEveryKindOfFile flips a bit in each kind of file in turn, while the node is down. Each time,
// the node must recover by itself, with the same data as the other nodes.
func TestDamageInEveryKindOfFile(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	c, err := bootstrap(plainDisks{}, processTuning, t.TempDir(), 3)
	if err != nil {
		t.Fatal(err)
	}
	defer c.close(false)
	r := &run{plan: processPlan(t.Output()), cluster: c, history: check.NewHistory()}
	r.Workload.BulkRows = 40
	if err := r.prepare(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var following sync.WaitGroup
	defer following.Wait()
	defer cancel()
	following.Go(func() {
		if err := r.followAccounts(ctx, 1); err != nil {
			t.Error(err)
		}
	})
	// This node takes a snapshot every 100 entries.
	victim := c.nodes[0]
	victim.config.Tuning.ChecksumInterval = 100 * time.Millisecond
	// These writes also fill and seal a segment of the event log.
	fill(t, r, "enough for a snapshot", 120)
	for _, kind := range []string{
		"raft/log/*.wal", "raft/log/segments", "raft/stable.db", "raft/stable.copy",
		"raft/snapshots/*/meta.json", "raft/snapshots/*/data", "raft/snapshots/*/*.part",
		"events/*.zst", "vectors/*/vectors.bin", "vectors/*/manifest.json",
		"sqlite/rustkiss.db", "sqlite/rustkiss.db-wal", "sqlite/*.snapshot/*",
	} {
		err := eventually(recoveryTimeout, kind, func(context.Context) error {
			fill(t, r, kind, 10)
			_, err := largest(victim.config.Dir, kind)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := victim.kill(); err != nil {
			t.Fatal(err)
		}
		// Look again, because the file found while the node was running may have been incomplete.
		path, err := largest(victim.config.Dir, kind)
		if err != nil {
			t.Fatal(err)
		}
		flipMiddle(t, path)
		if err := startAndCheck(victim); err != nil {
			t.Fatalf("a flipped bit in %s: %v", path, err)
		}
		if err := c.waitReady(); err != nil {
			t.Fatalf("a flipped bit in %s: %v", path, err)
		}
		if _, err := r.compare(); err != nil {
			t.Fatalf("a flipped bit in %s: %v", path, err)
		}
	}
}

// startAndCheck starts p, and waits until it has either set its data aside, or read all its files without finding
// damage. A ready node may have done neither, because it starts without reading the entries that its snapshot covers.
func startAndCheck(p *member) error {
	earlier, err := os.ReadFile(p.log.Name())
	if err != nil {
		return err
	}
	if err := p.start(); err != nil {
		return err
	}
	return eventually(recoveryTimeout, "a check of the files", func(ctx context.Context) error {
		if !p.up() {
			return p.exitError()
		}
		checked, metricErr := p.metric(ctx, "kissvdb_data_checked_timestamp_seconds")
		log, err := os.ReadFile(p.log.Name())
		if err != nil {
			return err
		}
		switch recent := string(log[len(earlier):]); {
		case strings.Contains(recent, "is being replaced with a copy"):
			return nil
		case strings.Contains(recent, "a file of the store is damaged"):
			return errors.New("the node has kept its damaged data")
		case checked == 0:
			return errors.Join(errors.New("no check has passed"), metricErr)
		}
		return nil
	})
}

// fill commits n transactions that write to every model.
func fill(t *testing.T, r *run, note string, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	c, err := r.client(apiKey)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := range n {
		var tx client.Tx
		tx.Put(fmt.Sprintf("k%d", i), strings.Repeat(note, 200))
		tx.UpsertVector(points, client.Point{ID: note, Vector: vector(note)})
		tx.Exec(insert, note)
		if err := c.Commit(ctx, &tx); err != nil {
			t.Fatal(err)
		}
	}
}

// largest returns the largest non-empty file in dir that matches the glob pattern kind.
func largest(dir, kind string) (path string, err error) {
	found, err := filepath.Glob(filepath.Join(dir, kind))
	if err != nil {
		return "", err
	}
	most := int64(0)
	for _, f := range found {
		if info, err := os.Stat(f); err == nil && info.Size() > most {
			path, most = f, info.Size()
		}
	}
	if path == "" {
		return "", fmt.Errorf("no file %s", kind)
	}
	return path, nil
}

// flipMiddle flips a bit in the middle of the file at path, ignoring trailing zeros.
func flipMiddle(t *testing.T, path string) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	content[len(bytes.TrimRight(content, "\x00"))/2] ^= 4
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}
