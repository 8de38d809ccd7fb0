package replication

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/replay"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// rewritable returns the data directory of a stopped node. Its older snapshot holds the record "a", its
// newer snapshot holds "a", "secret" and "b", and the record "c" follows in the log.
func rewritable(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	n, _ := startLedger(t, dir)
	for _, records := range [][]string{{"a"}, {"secret", "b"}} {
		for _, rec := range records {
			propose(t, n, rec)
		}
		if err := n.Snapshots.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	propose(t, n, "c")
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// expectLines starts a node on dir, and checks that its ledger has the wanted lines.
func expectLines(t *testing.T, dir string, want ...string) {
	t.Helper()
	n, l := startLedger(t, dir)
	propose(t, n, "end")
	if got := l.lines(); !slices.Equal(got, append(want, "end")) {
		t.Errorf("lines = %q, want %q", got, want)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func rewrite(t *testing.T, dir string, change func(*ledger) error) error {
	t.Helper()
	l := openLedger(t, t.TempDir())
	return replay.RewriteSnapshot(dir, l, slog.New(slog.NewTextHandler(t.Output(), nil)), func() error { return change(l) })
}

func TestRewriteSnapshot(t *testing.T) {
	t.Parallel()
	dir := rewritable(t)
	before := snapshotsOf(t, dir)
	err := rewrite(t, dir, func(l *ledger) error {
		if got := l.lines(); !slices.Equal(got, []string{"a", "secret", "b"}) {
			t.Errorf("restored %q", got)
		}
		return errors.Join(l.vacuum(), l.append("and more\n"))
	})
	if err != nil {
		t.Fatal(err)
	}
	after := snapshotsOf(t, dir)
	if len(after) != 1 || len(namesIn(t, filepath.Join(dir, "snapshots"))) != 1 {
		t.Fatalf("%+v", after)
	}
	a, b := after[0], before[0]
	if a.ID == b.ID || a.Index != b.Index || a.Term != b.Term || a.ConfigurationIndex != b.ConfigurationIndex ||
		!slices.Equal(a.Configuration.Servers, b.Configuration.Servers) {
		t.Errorf("meta = %+v\nwas    %+v", a, b)
	}
	expectLines(t, dir, "b", "and more", "c")
	expectLines(t, dir, "b", "and more", "c", "end")
}

// TestRewriteSnapshotFails checks that the snapshots are unchanged after any failure.
func TestRewriteSnapshotFails(t *testing.T) {
	t.Parallel()
	dir := rewritable(t)
	before := namesIn(t, filepath.Join(dir, "snapshots"))
	errChange := errors.New("no change")
	if err := rewrite(t, dir, func(*ledger) error { return errChange }); !errors.Is(err, errChange) {
		t.Errorf("err = %v", err)
	}
	if err := rewrite(t, dir, func(l *ledger) error { return os.Remove(l.path) }); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("freeze fails: %v", err)
	}
	if err := rewrite(t, dir, func(l *ledger) error { l.size++; return nil }); err == nil {
		t.Error("attach fails: no error")
	}
	if got := namesIn(t, filepath.Join(dir, "snapshots")); !slices.Equal(got, before) {
		t.Errorf("folders = %v, were %v", got, before)
	}
	expectLines(t, dir, "a", "secret", "b", "c")
}

// TestRewriteSnapshotOfDamage checks that the older snapshot is rewritten if the newest is damaged, and
// that the damaged snapshot is removed. If no snapshot is intact, nothing may be removed.
func TestRewriteSnapshotOfDamage(t *testing.T) {
	t.Parallel()
	dir := rewritable(t)
	snapshots := filepath.Join(dir, "snapshots")
	before := namesIn(t, snapshots)
	must(t, os.WriteFile(filepath.Join(snapshots, snapshotsOf(t, dir)[0].ID, "data"), []byte("x"), 0o600))
	if err := rewrite(t, dir, func(l *ledger) error { return l.append("older\n") }); err != nil {
		t.Fatal(err)
	}
	if got := namesIn(t, snapshots); len(got) != 1 || slices.Contains(before, got[0]) {
		t.Errorf("folders = %v, were %v", got, before)
	}
	expectLines(t, dir, "a", "older", "secret", "b", "c")
	for _, id := range namesIn(t, snapshots) {
		must(t, os.WriteFile(filepath.Join(snapshots, id, "data"), []byte("x"), 0o600))
	}
	err := rewrite(t, dir, func(*ledger) error { return nil })
	if !errors.Is(err, storage.ErrDamaged) || errors.Is(err, storage.ErrNoSnapshot) {
		t.Errorf("none is intact: %v", err)
	}
}

func TestRewriteNoSnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for range 2 {
		if err := rewrite(t, dir, func(*ledger) error { return nil }); !errors.Is(err, storage.ErrNoSnapshot) {
			t.Errorf("err = %v", err)
		}
		if err := os.MkdirAll(filepath.Join(dir, "snapshots"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

// snapshotsOf lists the snapshots in a node's directory, the newest first.
func snapshotsOf(t *testing.T, dir string) []*raft.SnapshotMeta {
	t.Helper()
	s, err := storage.OpenSnapshots(dir, slog.New(slog.DiscardHandler))
	must(t, err)
	all, err := s.List()
	must(t, err)
	return all
}

func namesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// TestRewriteSnapshotCrash simulates a crash after the new snapshot is complete, but before the old
// snapshots are removed.
func TestRewriteSnapshotCrash(t *testing.T) {
	t.Parallel()
	dir, old := rewritable(t), t.TempDir()
	snapshots := filepath.Join(dir, "snapshots")
	must(t, os.CopyFS(old, os.DirFS(snapshots)))
	must(t, rewrite(t, dir, (*ledger).vacuum))
	must(t, os.CopyFS(snapshots, os.DirFS(old)))
	expectLines(t, dir, "b", "c")
}
