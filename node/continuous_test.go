package node

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/replication/logpart"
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
	keep := func(interval time.Duration) func(*settings) {
		return func(cfg *settings) {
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
		list, err = r.List(t.Context())
		if list = slices.DeleteFunc(list, func(e archive.Entry) bool { return e.Empty() }); len(list) < 2 {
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
	n := open(t, func(cfg *settings) {
		cfg.LogBytes = 2 << 20
		cfg.Backup = ContinuousBackup{To: archive.Target{Name: target + "/"}, Interval: time.Hour}
	})
	w := fill(t, n)
	large := strings.Repeat("x", 100<<10)
	for first := uint64(0); first < 10; {
		if _, err := n.State.Put(t.Context(), put("large", `"`+large+`"`)); err != nil {
			t.Fatal(err)
		}
		if _, err := n.replica.Backups.ReadLog(first, 1); errors.Is(err, logpart.ErrTrimmed) {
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
	n := open(t, func(cfg *settings) {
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
	n := open(t, func(cfg *settings) { cfg.Backup = ContinuousBackup{To: target, Interval: time.Second} })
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

// putKeys writes the keys 1 to count, one after the other.
func putKeys(t *testing.T, n *Node, count int) {
	t.Helper()
	for i := range count {
		if _, err := n.State.Put(t.Context(), put(fmt.Sprint(n.Offset(), "-", i), "1")); err != nil {
			t.Fatal(err)
		}
	}
}

func inspect(t *testing.T, source archive.Target, to Moment) (*Contents, error) {
	return Inspect(t.Context(), Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}, source, to)
}

// TestEveryOffsetIsRestored: the backup reaches from the first write of a cluster, founded or
// restored, to the last one before its node stopped.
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
			n := open(t, func(cfg *settings) {
				cfg.Dir, cfg.Backup = dir, ContinuousBackup{To: archive.Target{Name: path + "/"}, Interval: time.Hour, KeepDays: 30}
			})
			first := n.Offset()
			putKeys(t, n, 3)
			if late {
				if err := errors.Join(os.MkdirAll(target.Name, 0o700), os.Remove(path), os.Symlink(target.Name, path)); err != nil {
					t.Fatal(err)
				}
			}
			if late && generation == 1 {
				backedUp(t, n)
			}
			if err := n.Close(timeout(t)); err != nil {
				t.Fatal(err)
			}
			for i := 1; i <= 3; i++ {
				if c, err := inspect(t, target, Moment{Offset: first + uint64(i)}); err != nil || c.Keys != 3*generation+i || !c.Complete {
					t.Fatalf("late %v, generation %d, write %d: %+v, %v", late, generation, i, c, err)
				}
			}
			dir = t.TempDir()
			if r, err := Restore(t.Context(), Config{Dir: dir, Logger: n.cfg.Logger}, target, Moment{}); err != nil || r.Offset != first+3 {
				t.Fatalf("late %v, generation %d: %+v, %v", late, generation, r, err)
			}
		}
	}
}

// TestQuietSpell: the first write after more than the kept days can be undone.
func TestQuietSpell(t *testing.T) {
	t.Parallel()
	target, dir := archive.Target{Name: t.TempDir()}, t.TempDir()
	start := func() *Node {
		return open(t, func(cfg *settings) {
			cfg.Dir, cfg.Backup = dir, ContinuousBackup{To: target, Interval: time.Hour, KeepDays: 1}
		})
	}
	n := start()
	putKeys(t, n, 1)
	if err := n.Close(timeout(t)); err != nil {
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
	n = open(t, func(cfg *settings) { cfg.Dir = dir })
	putKeys(t, n, 1) // the mistake
	if err := n.Close(timeout(t)); err != nil {
		t.Fatal(err)
	}
	n = start()
	waitFor(t, func() error {
		_, err := os.Stat(filepath.Join(target.Name, "backups", fmt.Sprintf("%020d-%.8s.json", 2, n.ClusterID())))
		return err
	})
	(&backupWriter{continuous: n.continuous, cluster: n.ClusterID()}).prune(t.Context())
	if c, err := inspect(t, target, Moment{Offset: 1}); err != nil || c.Keys != 1 {
		t.Errorf("%+v, %v", c, err)
	}
}

// TestRestoreUpToAGap: a moment behind a missing part of the log is refused. Without a moment,
// what can be restored is, and the user learns that there was more.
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
	gap := &archive.Run{Cluster: n.ClusterID(), First: index + 2, Last: index + 2}
	if err := repository.AddRun(t.Context(), gap, nil); err != nil {
		t.Fatal(err)
	}
	end := n.Offset()
	for to, warns := range map[Moment]bool{{}: true, {Offset: end}: false} {
		var log strings.Builder
		r, err := Restore(t.Context(), Config{Dir: t.TempDir(), Events: n.cfg.Events, Logger: slog.New(slog.NewTextHandler(&log, nil))}, target, to)
		if err != nil || r.Offset != end || r.Complete == warns || strings.Contains(log.String(), "missing") != warns {
			t.Errorf("to %+v: %+v, %v, %s", to, r, err, &log)
		}
	}
	later := time.UnixMilli(n.fsm.Now() + 1)
	refused := func() {
		t.Helper()
		for _, to := range []Moment{{Offset: end + 1}, {Time: later}} {
			dir := filepath.Join(t.TempDir(), "new")
			_, err := Restore(t.Context(), Config{Dir: dir, Logger: n.cfg.Logger}, target, to)
			if _, absent := os.Stat(dir); !errors.Is(err, archive.ErrGap) || absent == nil {
				t.Errorf("to %+v: %v, and of the folder: %v", to, err, absent)
			}
		}
	}
	refused()

	// Only the next full backup shows that there was more.
	if err := os.RemoveAll(filepath.Join(target.Name, "log")); err != nil {
		t.Fatal(err)
	}
	for n.fsm.Now() <= later.UnixMilli() {
		putKeys(t, n, 1)
	}
	putKeys(t, n, 2)
	if err := n.saveBackup(t.Context(), repository, func(uint64) {}); err != nil {
		t.Fatal(err)
	}
	refused()
}
