package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
)

func noPacing() error { return nil }

// TestCheckSnapshots checks that damage in any file of the newest snapshot is found, and that an error from
// the pace callback aborts the check.
func TestCheckSnapshots(t *testing.T) {
	src := t.TempDir()
	s := openTestSnapshots(t, t.TempDir())
	must(t, s.check(noPacing)) // There is no snapshot yet.
	takeSnapshot(t, s, 1, 1, "an old one")
	id := takeSnapshot(t, s, 1, 2, "data", writeFile(t, src, "1", "attached"))
	must(t, s.check(noPacing))
	enough := errors.New("enough")
	if err := s.check(func() error { return enough }); !errors.Is(err, enough) || errors.Is(err, ErrDamaged) {
		t.Errorf("with no time: %v", err)
	}
	for _, name := range folders(t, filepath.Join(s.dir, id)) {
		path := filepath.Join(s.dir, id, name)
		good, err := os.ReadFile(path)
		must(t, err)
		for what, harm := range map[string]func() error{
			"flipped": func() error { return os.WriteFile(path, append([]byte{good[0] ^ 1}, good[1:]...), 0o600) },
			"torn":    func() error { return os.Truncate(path, 1) },
			"removed": func() error { return os.Remove(path) },
		} {
			must(t, harm())
			if err := s.check(noPacing); !errors.Is(err, ErrDamaged) {
				t.Errorf("%s %s: %v", name, what, err)
			}
			must(t, os.WriteFile(path, good, 0o600))
		}
	}
	must(t, s.check(noPacing))
}

// TestCheckReleasesOutdatedSnapshot checks that a running check, which may take hours, does not delay the
// removal of an outdated snapshot.
func TestCheckReleasesOutdatedSnapshot(t *testing.T) {
	s := openTestSnapshots(t, t.TempDir())
	old := takeSnapshot(t, s, 1, 1, strings.Repeat("replaced", attachBuffer))
	pieces := 0
	must(t, s.check(func() error {
		if pieces++; pieces == 1 {
			takeSnapshot(t, s, 1, 2, "new")
			must(t, s.trim(t.Context()))
		}
		return nil
	}))
	if pieces > 1 || s.exists(old) {
		t.Errorf("%d pieces were read, the snapshot is there: %v", pieces, s.exists(old))
	}
}

// TestCheckEntries checks that a damaged log entry is detected.
func TestCheckEntries(t *testing.T) {
	dir := t.TempDir()
	s := openTestStorage(t, dir)
	for i := range uint64(10) {
		must(t, s.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: []byte("easy to find")}))
	}
	must(t, s.Log.check(noPacing))
	path := filepath.Join(dir, "log", segmentOf(t, dir))
	content, err := os.ReadFile(path)
	must(t, err)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("E"), int64(bytes.Index(content, []byte("easy to find"))))
	must(t, err)
	must(t, f.Close())
	if err := s.Log.check(noPacing); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
	must(t, s.Close())
}

// TestCheckBusyLog checks that no damage is reported while entries are concurrently appended, truncated and
// rewritten.
func TestCheckBusyLog(t *testing.T) {
	s := openTestStorage(t, t.TempDir())
	var checks atomic.Int64
	stop, done := make(chan struct{}), make(chan error, 1)
	go func() {
		var err error
		for err == nil {
			select {
			case <-stop:
				done <- nil
				return
			default:
				err = s.Log.check(noPacing)
				checks.Add(1)
			}
		}
		done <- err
	}()
	first, last := uint64(1), uint64(0)
	for range 20 { // Keep the count low, because each truncation preallocates a new segment.
		for range 10 {
			last++
			must(t, s.Log.StoreLog(&raft.Log{Index: last, Term: last, Data: []byte("easy to find")}))
		}
		must(t, s.Log.DeleteRange(last-3, last))
		last -= 4
		if last%5 == 0 {
			must(t, s.Log.DeleteRange(first, first+2))
			first += 3
		}
	}
	for since := checks.Load(); checks.Load() < since+2 && len(done) == 0; runtime.Gosched() {
		if last < 1000 { // With a very fast fsync, the log would otherwise grow faster than it is checked.
			last++
			must(t, s.Log.StoreLog(&raft.Log{Index: last, Term: last, Data: []byte("easy to find")}))
		}
	}
	close(stop)
	must(t, <-done)
	must(t, s.Close())
}
