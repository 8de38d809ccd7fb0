package backup_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/nodetest"
)

// TestRequestedBackupIsRetried checks that a requested backup that fails raises a warning until a retry succeeds,
// although no scheduled backup is due.
func TestRequestedBackupIsRetried(t *testing.T) {
	t.Parallel()
	target := filepath.Join(t.TempDir(), "target")
	n := nodetest.Open(t, func(cfg *nodetest.Settings) {
		cfg.Backup = backup.Config{To: archive.Target{Name: target + "/"}, Interval: time.Hour}.Eager()
	})
	nodetest.PutKeys(t, n, 1)
	awaitBackup(t, n)
	nodetest.PutKeys(t, n, 3)
	awaitBackup(t, n)
	// The log can still be written while a file has the name of the directory for the full backups.
	backups := filepath.Join(target, "backups")
	aside := filepath.Join(t.TempDir(), "aside")
	if err := errors.Join(os.Rename(backups, aside), os.WriteFile(backups, nil, 0o600), n.Backups.Start()); err != nil {
		t.Fatal(err)
	}
	warning := func() string { return n.Backups.Checks()[1].Warning }
	testenv.Eventually(t, "the warning", func() bool { return strings.Contains(warning(), "has failed") })

	if err := errors.Join(os.Remove(backups), os.Rename(aside, backups)); err != nil {
		t.Fatal(err)
	}
	testenv.WaitFor(t, func() error {
		l, err := n.Backups.List(t.Context())
		if err != nil {
			return err
		}
		if len(l.Backups) == 0 || l.Backups[len(l.Backups)-1].Offset != n.Offset() || l.Error != "" || warning() != "" {
			return fmt.Errorf("the listing is %+v, and the warning is %q", l, warning())
		}
		return nil
	})
}
