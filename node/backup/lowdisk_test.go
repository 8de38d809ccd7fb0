package backup_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// TestUnsavedLogCostsNoHistory checks that the log which is kept for an unusable target does not displace the stream
// history, and that the history still gives way to a larger shortage.
func TestUnsavedLogCostsNoHistory(t *testing.T) {
	t.Parallel()
	dir, target := t.TempDir(), filepath.Join(t.TempDir(), "backups")
	if err := os.WriteFile(target, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var free atomic.Uint64
	free.Store(space.Warning)
	n := nodetest.Open(t, func(cfg *nodetest.Settings) {
		cfg.Dir, cfg.LogBytes = dir, 16<<20
		cfg.Events.Retention, cfg.Events.Expendable = 32, true
		cfg.Backup = backup.Config{To: archive.Target{Name: target + "/"}, Interval: time.Hour}
		cfg.FreeSpace = func(string) (uint64, error) { return free.Load(), nil }
	})
	large := nodetest.Put("large", `"`+strings.Repeat("x", 100<<10)+`"`)
	for range 90 {
		if _, err := n.State.Put(t.Context(), large, nil); err != nil {
			t.Fatal(err)
		}
	}

	free.Store(space.Cleanup - 1<<20)
	snapshots := func() []string {
		all, _ := filepath.Glob(filepath.Join(dir, "raft", "snapshots", "*[0-9]"))
		return all
	}
	for range 3 { // The first snapshot may be a scheduled one, and the third shows that a whole round has ended.
		before := snapshots()
		nodetest.PutKeys(t, n, 1)
		testenv.Eventually(t, "a round of the cleaner", func() bool {
			now := snapshots()
			return len(now) == 1 && !slices.Contains(before, now[0])
		})
	}
	if oldest := n.Events().Oldest(); oldest > 1 {
		t.Fatalf("the history begins at offset %d", oldest)
	}
	free.Store(space.Cleanup - 64<<20)
	testenv.Eventually(t, "the history gives way", func() bool { return n.Events().Oldest() > 1 })
}
