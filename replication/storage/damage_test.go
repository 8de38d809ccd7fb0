package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// damagePrefix is how many bytes of each file are copied and damaged. The rest is preallocated space.
const damagePrefix = 64 << 10

// TestFlippedBits flips bits throughout the log, its segment catalog and the stable store. A node that
// starts on these files must either report the damage or have all its data. The bbolt file is repaired from
// its copy.
func TestFlippedBits(t *testing.T) {
	from := t.TempDir()
	s := openTestStorage(t, from)
	for i := range uint64(40) {
		if err := s.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: fmt.Appendf(nil, "entry %d", i+1)}); err != nil {
			t.Fatal(err)
		}
	}
	must(t, s.Stable.SetUint64([]byte("CurrentTerm"), 7))
	must(t, s.Stable.Set([]byte("LastVoteCand"), []byte("n2")))
	must(t, s.Close())

	flips := 100 // the number of bit flips per file
	if testing.Short() {
		flips = 20
	}
	for name, mended := range map[string]bool{"stable.db": true, "stable.copy": false, "log/segments": false, "log/" + segmentOf(t, from): false} {
		found := 0
		places := used(t, filepath.Join(from, name))
		for i := 0; i < len(places); i += max(1, len(places)/flips) {
			at := places[i]
			dir := filepath.Join(t.TempDir(), "copy")
			copyDamaged(t, from, dir, name, at)
			if err := startDamaged(dir); errors.Is(err, ErrDamaged) {
				found++
			} else if err != nil {
				t.Errorf("%s, byte %d: %v", name, at, err)
			}
			must(t, os.RemoveAll(dir))
		}
		if (found == 0) != mended {
			t.Errorf("%s: %d flipped bits were found", name, found)
		}
	}
}

// startDamaged opens and checks the storage in dir as a starting node does, and then compares its content
// with what was written.
func startDamaged(dir string) error {
	s, err := Open(testConfig(dir, func(error) {}))
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.PrepareReplay(40); err != nil {
		return err
	}
	for i := range uint64(40) {
		var l raft.Log
		if err := s.Log.GetLog(i+1, &l); err != nil || string(l.Data) != fmt.Sprintf("entry %d", i+1) || l.Term != 1 {
			return fmt.Errorf("entry %d became %+v, %w", i+1, l, err)
		}
	}
	term, err := s.Stable.GetUint64([]byte("CurrentTerm"))
	vote, err2 := s.Stable.Get([]byte("LastVoteCand"))
	if term != 7 || string(vote) != "n2" {
		return fmt.Errorf("term %d, vote %q, %w", term, vote, errors.Join(err, err2))
	}
	return nil
}

func segmentOf(t *testing.T, dir string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "log", "*.wal"))
	if err != nil || len(found) != 1 {
		t.Fatal(found, err)
	}
	return filepath.Base(found[0])
}

// used returns the offsets of the non-zero bytes in the file at path.
func used(t *testing.T, path string) (places []int) {
	t.Helper()
	for at, b := range prefix(t, path) {
		if b != 0 {
			places = append(places, at)
		}
	}
	return places
}

func prefix(t *testing.T, path string) []byte {
	t.Helper()
	f, err := os.Open(path)
	must(t, err)
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, damagePrefix))
	must(t, err)
	return b
}

// copyDamaged copies a directory to a new path. In the copy of the named file, it flips one bit of the byte at the
// given offset.
func copyDamaged(t *testing.T, from, to, name string, at int) {
	t.Helper()
	must(t, filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		rel, _ := filepath.Rel(from, path)
		if err != nil || e.IsDir() {
			return errors.Join(err, os.MkdirAll(filepath.Join(to, rel), 0o700))
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		b := prefix(t, path)
		if rel == filepath.FromSlash(name) {
			b[at] ^= 1 << (at % 8)
		}
		copied := filepath.Join(to, rel)
		return errors.Join(os.WriteFile(copied, b, 0o600), os.Truncate(copied, info.Size()))
	}))
}

// TestDamagedEntryWhileRunning checks that reading a damaged entry returns a placeholder to raft, reports a
// fatal error, and stops all further writes.
func TestDamagedEntryWhileRunning(t *testing.T) {
	var fatal error
	mem := raft.NewInmemStore()
	s := newLog(&memoryLog{InmemStore: mem}, func(err error) { fatal = err })
	const last = recentEntries + 1 // This many entries evict the first entry from the cache.
	for i := range uint64(last) {
		must(t, s.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: []byte("right")}))
	}
	var l raft.Log
	must(t, mem.GetLog(1, &l))
	l.Data = []byte("wrong")
	must(t, mem.StoreLog(&l))
	if err := s.GetLog(1, &l); err != nil || !IsPlaceholder(&l) || l.Index != 1 {
		t.Errorf("got %+v, %v", l, err)
	}
	if !errors.Is(fatal, ErrDamaged) {
		t.Errorf("the process heard %v", fatal)
	}
	if err := s.StoreLog(&raft.Log{Index: last + 1, Term: 1, Data: []byte("more")}); !errors.Is(err, ErrDamaged) {
		t.Errorf("a write after it: %v", err)
	}
	if err := s.DeleteRange(1, 1); !errors.Is(err, ErrDamaged) {
		t.Errorf("a cut: %v", err)
	}
}

// TestFormatsOfFiles pins the file formats, which all later versions must be able to read.
func TestFormatsOfFiles(t *testing.T) {
	f := smallFile(filepath.Join(t.TempDir(), "value"))
	must(t, f.write(map[string]int{"a": 1}))
	b, err := os.ReadFile(string(f))
	must(t, err)
	if got := fmt.Sprintf("%q", b); got != goldenFile {
		t.Errorf("a small file is %s", got)
	}
	l := withChecksums([]*raft.Log{{Index: 3, Term: 2, Type: raft.LogConfiguration, Data: []byte("data")}})[0]
	if got := fmt.Sprintf("%x", l.Extensions); got != goldenSum {
		t.Errorf("the checksum of an entry is %s", got)
	}
}

const (
	goldenFile = `"{\"a\":1}H\x8b\xfc2Z\x88\v\xca"`
	goldenSum  = `80ac5d0198870e86`
)

// TestStableStoreIsRebuilt checks that the bbolt file is rebuilt from stable.copy if it is outdated or
// missing.
func TestStableStoreIsRebuilt(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "stable.db")
	s := openTestStable(t, dir)
	must(t, s.SetUint64([]byte("CurrentTerm"), 6))
	must(t, s.Close())
	older, err := os.ReadFile(path)
	must(t, err)
	s = openTestStable(t, dir)
	must(t, s.SetUint64([]byte("CurrentTerm"), 7))
	must(t, s.Close())
	for name, damage := range map[string]func() error{
		"older": func() error { return os.WriteFile(path, older, 0o600) },
		"gone":  func() error { return os.Remove(path) },
		"cut":   func() error { return os.Truncate(path, 100) },
	} {
		must(t, damage())
		s, exists, err := openStableStore(dir, func(err error) { t.Error(err) })
		must(t, err)
		if term, err := s.GetUint64([]byte("CurrentTerm")); term != 7 || err != nil || !exists {
			t.Errorf("%s: term %d, %v", name, term, err)
		}
		must(t, s.Close())
	}
}

func openTestStable(t *testing.T, dir string) *stableStore {
	t.Helper()
	s, _, err := openStableStore(dir, func(err error) { t.Error(err) })
	must(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}
