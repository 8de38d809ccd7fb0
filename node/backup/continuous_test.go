package backup_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/nodetest"
	"github.com/kissvdb/kissvdb/node/offline"
	"github.com/kissvdb/kissvdb/replication/logpart"
)

// awaitBackup waits until the continuous backup has caught up with n.
func awaitBackup(t *testing.T, n *node.Node) {
	t.Helper()
	offset := n.Offset()
	testenv.WaitFor(t, func() error {
		if p := n.Backups.Progress(); p.Offset < offset {
			return fmt.Errorf("backup at %+v, not at %d", p, offset)
		}
		return nil
	})
}

// TestContinuousBackup checks that an unavailable target delays no write, and that afterwards every point
// in time can be restored, across a restart and several full backups.
func TestContinuousBackup(t *testing.T) {
	t.Parallel()
	dir, target := t.TempDir(), filepath.Join(t.TempDir(), "backups")
	if err := os.WriteFile(target, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	keep := func(interval time.Duration) func(*nodetest.Settings) {
		return func(cfg *nodetest.Settings) {
			cfg.Dir, cfg.Backup = dir, backup.Config{To: archive.Target{Name: target + "/"}, Interval: interval, KeepDays: 30}.Eager()
		}
	}
	n := nodetest.Open(t, keep(time.Hour))
	w := nodetest.Fill(t, n)
	testenv.WaitFor(t, func() error {
		if n.Backups.Progress().Error == "" {
			return errors.New("a file was taken for a folder")
		}
		return nil
	})
	if err := os.Remove(target); err != nil {
		t.Fatal(err)
	}
	awaitBackup(t, n)
	nodetest.Fill(t, n)
	awaitBackup(t, n)
	if err := n.Close(nodetest.Timeout(t)); err != nil {
		t.Fatal(err)
	}

	n = nodetest.Open(t, keep(time.Millisecond))
	nodetest.Fill(t, n)
	awaitBackup(t, n)
	var list []archive.Entry
	testenv.WaitFor(t, func() error {
		r, err := archive.Open(t.Context(), archive.Target{Name: target})
		if err != nil {
			return err
		}
		defer r.Close()
		list, err = r.List(t.Context())
		if list = slices.DeleteFunc(list, func(e archive.Entry) bool { return e.Empty() }); len(list) < 2 {
			return fmt.Errorf("%d full backups, %w", len(list), err)
		}
		return err
	})
	nodetest.Fill(t, n)
	awaitBackup(t, n)
	end := n.Offset()
	if after := changes(t, target, offline.Selection{Since: offline.RestorePoint{Offset: list[1].Offset}}); uint64(len(after)) != end-list[1].Offset {
		t.Errorf("%d changes are listed between offsets %d and %d", len(after), list[1].Offset, end)
	}
	for _, to := range []uint64{0, end, list[0].Offset, list[0].Offset + 1, list[1].Offset + rand.Uint64N(end-list[1].Offset)} {
		m, r := nodetest.Restore(t, target, offline.RestorePoint{Offset: to})
		if to == 0 {
			to = end
		}
		w.Verify(t, m, to)
		if r.Offset > to || to-r.Offset > 1 {
			t.Errorf("restored to %d: %+v", to, r)
		}
	}
}

// TestBackupOutlivesLog checks that a full backup closes the gap if the log was trimmed while the target
// was down.
func TestBackupOutlivesLog(t *testing.T) {
	t.Parallel()
	target := filepath.Join(t.TempDir(), "backups")
	if err := os.WriteFile(target, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n := nodetest.Open(t, func(cfg *nodetest.Settings) {
		cfg.LogBytes = 2 << 20
		cfg.Backup = backup.Config{To: archive.Target{Name: target + "/"}, Interval: time.Hour}.Eager()
	})
	w := nodetest.Fill(t, n)
	large := strings.Repeat("x", 100<<10)
	for first := uint64(0); first < 10; {
		if _, err := n.State.Put(t.Context(), nodetest.Put("large", `"`+large+`"`), nil); err != nil {
			t.Fatal(err)
		}
		if _, err := n.Backups.Log().ReadLog(first, 1); errors.Is(err, logpart.ErrTrimmed) {
			first++
		}
	}
	if err := os.Remove(target); err != nil {
		t.Fatal(err)
	}
	awaitBackup(t, n)
	write := nodetest.Put("after", "1")
	if _, err := n.State.Put(t.Context(), write, nil); err != nil {
		t.Fatal(err)
	}
	awaitBackup(t, n)
	m, r := nodetest.Restore(t, target, offline.RestorePoint{})
	w.Verify(t, m, r.Offset)
	if r.Offset != n.Offset() {
		t.Errorf("restored to %d of %d", r.Offset, n.Offset())
	}
}

// TestBackupTargetIsReplaced checks that an emptied target gets a new full backup, and that a target that
// reverts to an earlier state, like a remounted volume, gets the missing part of the log.
func TestBackupTargetIsReplaced(t *testing.T) {
	t.Parallel()
	target, aside := filepath.Join(t.TempDir(), "backups"), t.TempDir()
	n := nodetest.Open(t, func(cfg *nodetest.Settings) {
		cfg.Backup = backup.Config{To: archive.Target{Name: target + "/"}, Interval: time.Hour}.Eager()
	})
	verifyAfter := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		w := nodetest.Fill(t, n)
		awaitBackup(t, n)
		m, r := nodetest.Restore(t, target, offline.RestorePoint{})
		w.Verify(t, m, r.Offset)
		if r.Offset != n.Offset() {
			t.Errorf("restored to %d of %d", r.Offset, n.Offset())
		}
	}
	verifyAfter(nil)
	verifyAfter(os.Rename(target, filepath.Join(aside, "first")))
	verifyAfter(nil)
	verifyAfter(errors.Join(os.Rename(target, filepath.Join(aside, "second")), os.Rename(filepath.Join(aside, "first"), target)))
}

// TestFullBackupFails checks that a failed full backup raises a warning until a retry succeeds, even
// without further writes.
func TestFullBackupFails(t *testing.T) {
	t.Parallel()
	target := archive.Target{Name: t.TempDir()}
	repository, err := archive.Create(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	repository.Close()
	// While the directory behind this link is absent, full backups fail, but a writer that has already started
	// can still write the log.
	volume := filepath.Join(t.TempDir(), "volume")
	if err := errors.Join(os.Mkdir(volume, 0o700), os.Symlink(volume, filepath.Join(target.Name, "backups"))); err != nil {
		t.Fatal(err)
	}
	n := nodetest.Open(t, func(cfg *nodetest.Settings) { cfg.Backup = backup.Config{To: target, Interval: time.Second}.Eager() })
	testenv.WaitFor(t, func() error {
		if files, _ := os.ReadDir(volume); len(files) == 0 {
			return errors.New("the first backup has not begun")
		}
		return nil
	})
	if err := os.Rename(volume, volume+".unmounted"); err != nil {
		t.Fatal(err)
	}
	nodetest.Fill(t, n)
	warns := func(want bool) {
		t.Helper()
		testenv.WaitFor(t, func() error {
			if found := n.Health.LocalChecks(); want != slices.ContainsFunc(found, func(c node.Check) bool { return c.Name == "full_backup" && c.Warning != "" }) {
				return fmt.Errorf("warnings: %v", found)
			}
			return nil
		})
	}
	warns(true)
	if err := os.Rename(volume+".unmounted", volume); err != nil {
		t.Fatal(err)
	}
	warns(false)
	awaitBackup(t, n)
}

func inspect(t *testing.T, source archive.Target, to offline.RestorePoint) (*offline.Contents, error) {
	return offline.Inspect(t.Context(), offline.Config{Dir: t.TempDir()}, source, to)
}

// TestEveryOffsetIsRestored checks that the backup covers every write of a new or restored cluster, from
// the first write until the node stopped.
func TestEveryOffsetIsRestored(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} { // whether the target appears only after the writes
		target, dir := archive.Target{Name: filepath.Join(t.TempDir(), "backups")}, t.TempDir()
		for generation := range 2 {
			path := target.Name
			if late {
				path = filepath.Join(t.TempDir(), "link")
				if err := os.WriteFile(path, nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			n := nodetest.Open(t, func(cfg *nodetest.Settings) {
				cfg.Dir, cfg.Backup = dir, backup.Config{To: archive.Target{Name: path + "/"}, Interval: time.Hour, KeepDays: 30}
			})
			first := n.Offset()
			nodetest.PutKeys(t, n, 3)
			if late {
				if err := errors.Join(os.MkdirAll(target.Name, 0o700), os.Remove(path), os.Symlink(target.Name, path)); err != nil {
					t.Fatal(err)
				}
			}
			if late && generation == 1 {
				awaitBackup(t, n)
			}
			if err := n.Close(nodetest.Timeout(t)); err != nil {
				t.Fatal(err)
			}
			for i := 1; i <= 3; i++ {
				if c, err := inspect(t, target, offline.RestorePoint{Offset: first + uint64(i)}); err != nil || c.Keys != 3*generation+i || !c.Complete {
					t.Fatalf("late %v, generation %d, write %d: %+v, %v", late, generation, i, c, err)
				}
			}
			if all := changes(t, target.Name, offline.Selection{}); len(all) != 3*generation+3 {
				t.Errorf("late %v, generation %d: %d changes are listed", late, generation, len(all))
			}
			dir = t.TempDir()
			if r, err := offline.Restore(t.Context(), offline.Config{Dir: dir}, target, offline.RestorePoint{}); err != nil || r.Offset != first+3 {
				t.Fatalf("late %v, generation %d: %+v, %v", late, generation, r, err)
			}
		}
	}
}

// TestTakeOverAfterFullBackup checks that a leader that fails just after a full backup leaves no gap in the
// log before that backup.
func TestTakeOverAfterFullBackup(t *testing.T) {
	t.Parallel()
	target, dir := archive.Target{Name: filepath.Join(t.TempDir(), "backups") + "/"}, t.TempDir()
	settings := func(cfg *nodetest.Settings) {
		cfg.Dir, cfg.Backup = dir, backup.Config{To: target, Interval: time.Hour}
	}
	n := nodetest.Open(t, settings)
	nodetest.PutKeys(t, n, 1)
	awaitBackup(t, n)
	nodetest.PutKeys(t, n, 3)
	if err := n.Backups.Start(); err != nil {
		t.Fatal(err)
	}
	testenv.WaitFor(t, func() error {
		if l, err := n.Backups.List(t.Context()); err != nil || l.Running {
			return fmt.Errorf("%+v, %w", l, err)
		}
		return nil
	})
	killed, cancel := context.WithCancel(t.Context())
	cancel()
	n.Close(killed)

	n = nodetest.Open(t, settings)
	nodetest.PutKeys(t, n, 1)
	awaitBackup(t, n)
	if c, err := inspect(t, target, offline.RestorePoint{Offset: 3}); err != nil || c.Offset != 3 {
		t.Errorf("%+v, %v", c, err)
	}
}

// TestRetentionAfterIdlePeriod checks that the first write after an idle period can be undone, even if that
// period was longer than the retention.
func TestRetentionAfterIdlePeriod(t *testing.T) {
	t.Parallel()
	target, dir := archive.Target{Name: t.TempDir()}, t.TempDir()
	start := func() *node.Node {
		return nodetest.Open(t, func(cfg *nodetest.Settings) {
			cfg.Dir, cfg.Backup = dir, backup.Config{To: target, Interval: time.Hour, KeepDays: 1}
		})
	}
	n := start()
	nodetest.PutKeys(t, n, 1)
	if err := n.Close(nodetest.Timeout(t)); err != nil {
		t.Fatal(err)
	}
	old, _ := filepath.Glob(filepath.Join(target.Name, "backups", "*.json")) // the pattern is valid
	for _, name := range old {
		text, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(name, regexp.MustCompile(`"created":"\d+`).ReplaceAll(text, []byte(`"created":"2001`)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	n = nodetest.Open(t, func(cfg *nodetest.Settings) { cfg.Dir = dir })
	nodetest.PutKeys(t, n, 1) // This is the write to be undone.
	if err := n.Close(nodetest.Timeout(t)); err != nil {
		t.Fatal(err)
	}
	n = start()
	testenv.WaitFor(t, func() error {
		_, err := os.Stat(filepath.Join(target.Name, "backups", fmt.Sprintf("%020d-%.8s.json", 2, n.ClusterID())))
		return err
	})
	n.Backups.Prune(t.Context())
	if c, err := inspect(t, target, offline.RestorePoint{Offset: 1}); err != nil || c.Keys != 1 {
		t.Errorf("%+v, %v", c, err)
	}
}

// TestTakeOverWithPublicKey checks that a leader that cannot read the backups continues their log without a gap.
func TestTakeOverWithPublicKey(t *testing.T) {
	t.Parallel()
	dir, keys := t.TempDir(), t.TempDir()
	reading := archive.Target{Name: t.TempDir(), KeyFile: filepath.Join(keys, "secret")}
	writing := archive.Target{Name: reading.Name, KeyFile: filepath.Join(keys, "public")}
	secret, public, err := archive.NewKey()
	err = errors.Join(err,
		os.WriteFile(reading.KeyFile, []byte(secret), 0o600), os.WriteFile(writing.KeyFile, []byte(public), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	settings := func(cfg *nodetest.Settings) {
		cfg.Dir, cfg.LogBytes = dir, 2<<20
		cfg.Backup = backup.Config{To: writing, Interval: time.Hour}.Eager()
	}
	n := nodetest.Open(t, settings)
	large := nodetest.Put("large", `"`+strings.Repeat("x", 300<<10)+`"`)
	for !errors.Is(err, logpart.ErrTrimmed) {
		if _, err := n.State.Put(t.Context(), large, nil); err != nil {
			t.Fatal(err)
		}
		awaitBackup(t, n)
		_, err = n.Backups.Log().ReadLog(0, 1)
	}
	nodetest.PutKeys(t, n, 3)
	unsaved := n.Offset() - 1
	killed, cancel := context.WithCancel(t.Context())
	cancel()
	n.Close(killed)

	n = nodetest.Open(t, settings)
	nodetest.PutKeys(t, n, 1)
	awaitBackup(t, n)
	if c, err := inspect(t, reading, offline.RestorePoint{Offset: unsaved}); err != nil || c.Offset != unsaved {
		t.Errorf("%+v, %v", c, err)
	}
}
