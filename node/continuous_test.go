package node

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication"
)

// backedUp waits until the continuous backup has everything that n has now.
func backedUp(t *testing.T, n *Node) {
	t.Helper()
	offset := n.Offset()
	waitFor(t, func() error {
		if p := n.ContinuousBackup(); p.Offset < offset {
			return fmt.Errorf("backup at %+v, not at %d", p, offset)
		}
		return nil
	})
}

// TestContinuousBackup: a target that is down delays no write, and afterwards every moment
// can be restored, over a restart and with more than one full backup.
func TestContinuousBackup(t *testing.T) {
	dir, target := t.TempDir(), filepath.Join(t.TempDir(), "backups")
	if err := os.WriteFile(target, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	keep := func(interval time.Duration) func(*Config) {
		return func(cfg *Config) {
			cfg.Dir, cfg.Backup = dir, ContinuousBackup{To: archive.Target{Name: target + "/"}, Interval: interval, KeepDays: 30}
		}
	}
	n := open(t, keep(time.Hour))
	w := fill(t, n)
	waitFor(t, func() error {
		if n.ContinuousBackup().Error == "" {
			return errors.New("a file was taken for a folder")
		}
		return nil
	})
	if err := os.Remove(target); err != nil {
		t.Fatal(err)
	}
	backedUp(t, n)
	fill(t, n)
	backedUp(t, n)
	if err := n.Close(timeout(t)); err != nil {
		t.Fatal(err)
	}

	n = open(t, keep(time.Millisecond))
	fill(t, n)
	backedUp(t, n)
	var list []archive.Entry
	waitFor(t, func() error {
		r, err := archive.Open(t.Context(), archive.Target{Name: target})
		if err != nil {
			return err
		}
		defer r.Close()
		if list, err = r.List(t.Context()); len(list) < 2 {
			return fmt.Errorf("%d full backups, %w", len(list), err)
		}
		return err
	})
	fill(t, n)
	backedUp(t, n)
	end := n.Offset()
	for _, to := range []uint64{0, end, list[0].Offset, list[0].Offset + 1, list[1].Offset + rand.Uint64N(end-list[1].Offset)} {
		m, r := restored(t, target, Moment{Offset: to})
		if to == 0 {
			to = end
		}
		w.same(t, m, to)
		if r.Offset > to || to-r.Offset > 1 {
			t.Errorf("restored to %d: %+v", to, r)
		}
	}
}

// TestBackupOutlivesLog: if the log was trimmed while the target was down, a full backup
// closes the gap.
func TestBackupOutlivesLog(t *testing.T) {
	target := filepath.Join(t.TempDir(), "backups")
	if err := os.WriteFile(target, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n := open(t, func(cfg *Config) {
		cfg.LogBytes = 2 << 20
		cfg.Backup = ContinuousBackup{To: archive.Target{Name: target + "/"}, Interval: time.Hour}
	})
	w := fill(t, n)
	large := strings.Repeat("x", 100<<10)
	for first := uint64(0); first < 10; {
		if _, err := n.State.Put(t.Context(), put("large", `"`+large+`"`)); err != nil {
			t.Fatal(err)
		}
		if _, err := n.replica.ReadLog(first, 1); errors.Is(err, replication.ErrTrimmed) {
			first++
		}
	}
	if err := os.Remove(target); err != nil {
		t.Fatal(err)
	}
	backedUp(t, n)
	write := put("after", "1")
	if _, err := n.State.Put(t.Context(), write); err != nil {
		t.Fatal(err)
	}
	backedUp(t, n)
	m, r := restored(t, target, Moment{})
	w.same(t, m, r.Offset)
	if r.Offset != n.Offset() {
		t.Errorf("restored to %d of %d", r.Offset, n.Offset())
	}
}

// TestBackupTargetIsReplaced: a target that is emptied gets a full backup again, and one that
// returns as it was earlier, like a volume that is mounted again, gets the log that it lacks.
func TestBackupTargetIsReplaced(t *testing.T) {
	t.Parallel()
	target, aside := filepath.Join(t.TempDir(), "backups"), t.TempDir()
	n := open(t, func(cfg *Config) {
		cfg.Backup = ContinuousBackup{To: archive.Target{Name: target + "/"}, Interval: time.Hour}
	})
	backedUpAfter := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		w := fill(t, n)
		backedUp(t, n)
		m, r := restored(t, target, Moment{})
		if w.same(t, m, r.Offset); r.Offset != n.Offset() {
			t.Errorf("restored to %d of %d", r.Offset, n.Offset())
		}
	}
	backedUpAfter(nil)
	backedUpAfter(os.Rename(target, filepath.Join(aside, "first")))
	backedUpAfter(nil)
	backedUpAfter(errors.Join(os.Rename(target, filepath.Join(aside, "second")), os.Rename(filepath.Join(aside, "first"), target)))
}

// TestFullBackupFails: that is a warning until it has been repeated, also if nobody writes.
func TestFullBackupFails(t *testing.T) {
	t.Parallel()
	target := archive.Target{Name: t.TempDir()}
	repository, err := archive.Create(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	repository.Close()
	obstacle := filepath.Join(target.Name, "backups") // of the last step
	if err := os.Symlink("nowhere", obstacle); err != nil {
		t.Fatal(err)
	}
	n := open(t, func(cfg *Config) { cfg.Backup = ContinuousBackup{To: target, Interval: time.Second} })
	fill(t, n)
	warns := func(want bool) {
		t.Helper()
		waitFor(t, func() error {
			if found := n.warnings(); want != slices.ContainsFunc(found, func(w Warning) bool { return w.Check == "full_backup" }) {
				return fmt.Errorf("warnings: %v", found)
			}
			return nil
		})
	}
	warns(true)
	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	warns(false)
	backedUp(t, n)
}

// TestRestoreUpToAGap: what can be restored is, and the user learns that there was more.
func TestRestoreUpToAGap(t *testing.T) {
	target := archive.Target{Name: t.TempDir()}
	n := open(t, nil)
	fill(t, n)
	repository, err := archive.Create(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	defer repository.Close()
	var index uint64
	if err := n.saveBackup(t.Context(), repository, func(at uint64) { index = at }); err != nil {
		t.Fatal(err)
	}
	if err := repository.AddRun(t.Context(), &archive.Run{Cluster: n.ClusterID(), First: index + 2, Last: index + 2}, nil); err != nil {
		t.Fatal(err)
	}
	for to, warns := range map[Moment]bool{{}: true, {Offset: n.Offset()}: false} {
		var log strings.Builder
		r, err := Restore(t.Context(), Config{Dir: t.TempDir(), Events: n.cfg.Events, Logger: slog.New(slog.NewTextHandler(&log, nil))}, target, to)
		if err != nil || r.Offset != n.Offset() || strings.Contains(log.String(), "missing") != warns {
			t.Errorf("to %+v: %+v, %v, %s", to, r, err, &log)
		}
	}
}
