package main

import (
	"bytes"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness/disk"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

func needDisks(t *testing.T) {
	t.Helper()
	if err := disk.Available(); err != nil {
		testenv.CannotMount(t, err)
	}
}

// TestKilledBeforeSync kills a node between writing an entry and syncing it. After the restart the entry is
// in the page cache, so the node acknowledges it to the leader without writing it again. From then on, the
// entry must survive a power loss.
func TestKilledBeforeSync(t *testing.T) {
	needDisks(t)
	c, err := bootstrap(processes{}, processTuning, t.TempDir(), 2)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.close(false); err != nil {
			t.Error(err)
		}
	}()
	p, other := c.nodes[0], c.nodes[1]
	d, value := c.disks[p.config.ID], strings.Repeat("entry", 10_000)
	inLog := func(context.Context) error {
		files, _ := filepath.Glob(filepath.Join(p.config.Dir, "raft", "log", "*.wal"))
		for _, file := range files {
			if content, _ := os.ReadFile(file); bytes.Contains(content, []byte(value)) {
				return nil
			}
		}
		return errors.New("the entry is not in the log")
	}
	end := d.StallAfter([]byte(value[:100])) // An earlier entry of the cluster itself must not block the log.
	go other.Set(t.Context(), "k", value)
	err = errors.Join(eventually(recoveryTimeout, "the entry", inLog), p.signal(syscall.SIGKILL), other.kill())
	end(true)
	if <-p.done; err != nil {
		t.Fatal(err)
	}
	// Restart p but leave the other node down, so that p appends nothing more to its log. The fsync of a new
	// entry would also make the unsynced entry durable, and the test would prove nothing.
	answers := func(ctx context.Context) error {
		_, err := p.Cluster(ctx)
		return err
	}
	err = errors.Join(p.start(), eventually(recoveryTimeout, "the start", answers), p.kill(), d.Cut(rand.New(rand.NewPCG(1, 0))))
	if err = errors.Join(err, inLog(t.Context())); err != nil {
		t.Fatal(err)
	}
}

// TestFailedSync makes the fsync of a Raft log entry fail, which stops the node. When the node restarts, the
// failed entry is still in the page cache, but later fsyncs do not write it to disk. Entries that the node
// acknowledges after the restart must nevertheless survive a power loss.
func TestFailedSync(t *testing.T) {
	needDisks(t)
	c, err := bootstrap(processes{}, processTuning, t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.close(false); err != nil {
			t.Error(err)
		}
	}()
	p := c.nodes[0]
	d := c.disks[p.config.ID]
	put := func(key string) error {
		// Use a value that spans several pages. If the entry shared its only page with the next entry,
		// syncing the next entry would write both to disk and hide the failed fsync.
		value := map[string]any{"value": strings.Repeat(key, 5000)}
		_, err := p.Do(context.Background(), http.MethodPut, "/v1/state/"+key, value, nil)
		return err
	}
	if err := put("before"); err != nil {
		t.Fatal(err)
	}
	d.FailSync(math.MaxInt)
	if err := put("failed"); err == nil {
		t.Error("acknowledged what was not synced")
	}
	<-p.done
	d.FailSync(0)
	if err := errors.Join(p.start(), c.waitReady(), put("after")); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(p.kill(), d.Cut(rand.New(rand.NewPCG(1, 0))), p.start(), c.waitReady()); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"before", "after"} {
		if _, _, err := p.Get(context.Background(), key, ""); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
}
