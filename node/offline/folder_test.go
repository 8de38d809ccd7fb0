package offline_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/nodetest"
	"github.com/kissvdb/kissvdb/node/offline"
)

// TestRestoreFromShortenedLog checks that a restore reports when damage has cut off the log of a data directory.
func TestRestoreFromShortenedLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := nodetest.Open(t, func(cfg *nodetest.Settings) { cfg.Dir = dir })
	nodetest.PutKeys(t, n, 5)
	intact := n.Offset()
	_, err := n.State.Put(t.Context(), nodetest.Put("first lost key", "1"), nil)
	if err := errors.Join(err, n.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	restore := func(to offline.RestorePoint) (*offline.Restored, error) {
		return offline.Restore(t.Context(), offline.Config{Dir: t.TempDir()}, archive.Target{Name: dir}, to)
	}
	if r, err := restore(offline.RestorePoint{}); err != nil || !r.Complete {
		t.Fatalf("the intact directory is restored as %+v, %v", r, err)
	}

	eraseLogFrom(t, dir, "first lost key")
	if r, err := restore(offline.RestorePoint{}); err != nil || r.Complete || r.Offset != intact {
		t.Errorf("the restore returned %+v, %v, want an incomplete restore up to offset %d", r, err, intact)
	}
	if r, err := restore(offline.RestorePoint{Offset: intact}); err != nil || !r.Complete {
		t.Errorf("the restore to the last intact offset returned %+v, %v", r, err)
	}
	if _, err := restore(offline.RestorePoint{Time: time.Now()}); !errors.Is(err, archive.ErrGap) {
		t.Errorf("the restore to a moment after the damage returned %v, want %v", err, archive.ErrGap)
	}

	// A power failure can lose the applied position, which is not synced.
	if err := os.Remove(filepath.Join(dir, "raft", "applied")); err != nil {
		t.Fatal(err)
	}
	if r, err := restore(offline.RestorePoint{}); err != nil || r.Complete {
		t.Errorf("without the applied position, the restore returned %+v, %v, want an incomplete restore", r, err)
	}
}

// eraseLogFrom overwrites the only segment of a node's log with zeros, beginning at the given text.
func eraseLogFrom(t *testing.T, dir, text string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, "raft", "log", "*.wal"))
	if err != nil || len(segments) != 1 {
		t.Fatalf("the log has the segments %q, want one: %v", segments, err)
	}
	content, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	clear(content[bytes.Index(content, []byte(text)):])
	if err := os.WriteFile(segments[0], content, 0o600); err != nil {
		t.Fatal(err)
	}
}
