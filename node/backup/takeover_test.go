package backup_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// TestTakeOverAwaitsNoOldBackup checks that a new leader saves changes while the read of an older backup hangs.
func TestTakeOverAwaitsNoOldBackup(t *testing.T) {
	t.Parallel()
	dir, target := t.TempDir(), t.TempDir()
	settings := func(cfg *nodetest.Settings) {
		cfg.Dir = dir
		cfg.Backup = backup.Config{To: archive.Target{Name: target}, Interval: time.Hour}.Eager()
	}
	n := nodetest.Open(t, settings)
	nodetest.PutKeys(t, n, 1)
	awaitBackup(t, n)
	if err := n.Close(nodetest.Timeout(t)); err != nil {
		t.Fatal(err)
	}
	backups, _ := filepath.Glob(filepath.Join(target, "backups", "*.json"))
	_, cluster, _ := strings.Cut(filepath.Base(backups[0]), "-")
	older := filepath.Join(target, "backups", "0-"+cluster)
	if err := syscall.Mkfifo(older, 0o600); err != nil {
		t.Fatal(err)
	}

	n = nodetest.Open(t, settings)
	defer func() {
		pipe, err := os.OpenFile(older, os.O_RDWR, 0) // This releases the reader.
		if err := errors.Join(err, os.Remove(older), pipe.Close()); err != nil {
			t.Error(err)
		}
	}()
	nodetest.PutKeys(t, n, 1)
	awaitBackup(t, n)
}
