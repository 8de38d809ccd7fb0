package storage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// TestKilledBeforeLogWasEmptied checks that a node that was killed right after installing a snapshot
// continues from that snapshot.
func TestKilledBeforeLogWasEmptied(t *testing.T) {
	for _, tt := range []struct {
		name             string
		index, term      uint64 // the snapshot's position; the log has entries 1 to 10 of term 1
		damaged, emptied bool
	}{
		{name: "its own snapshot", index: 5, term: 1},
		{name: "the log ends before", index: 20, term: 2, emptied: true},
		{name: "the log has other entries", index: 8, term: 2, emptied: true},
		{name: "a snapshot that can not be read", index: 20, term: 2, damaged: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			s := openTestStorage(t, dir)
			must(t, s.Stable.SetUint64([]byte("CurrentTerm"), 1))
			for i := range uint64(10) {
				if err := s.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: []byte("x")}); err != nil {
					t.Fatal(err)
				}
			}
			id := takeSnapshot(t, s.disk, tt.index, tt.term, "data")
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if tt.damaged {
				if err := os.WriteFile(filepath.Join(dir, snapshotsDir, id, snapshotDataFile), []byte("dada"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			s = openTestStorage(t, dir)
			defer s.Close()
			must(t, s.PrepareReplay(10))
			last, err := s.Log.LastIndex()
			if err != nil || (last == 0) != tt.emptied {
				t.Fatalf("the log ends at %d, %v", last, err)
			}
			next := max(tt.index, last) + 1
			if tt.damaged {
				next = 11
			}
			if err := s.Log.StoreLog(&raft.Log{Index: next, Term: 2, Data: []byte("x")}); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestLogAfterInstalledSnapshot checks that the entries after an installed snapshot are kept, because raft
// assumes that they still exist. Earlier entries are deleted, as are entries that a new leader replaces.
func TestLogAfterInstalledSnapshot(t *testing.T) {
	for _, tt := range []struct{ snapshot, first, last uint64 }{{snapshot: 6, first: 7, last: 10}, {snapshot: 10}, {snapshot: 20}} {
		s := openTestStorage(t, t.TempDir())
		for i := range uint64(10) {
			must(t, s.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: []byte("x")}))
		}
		must(t, s.Log.Installed(tt.snapshot))
		must(t, s.Log.DeleteRange(1, 10)) // Raft empties the log after it installs a snapshot.
		first, err := s.Log.FirstIndex()
		must(t, err)
		last, err := s.Log.LastIndex()
		must(t, err)
		if first != tt.first || last != tt.last {
			t.Errorf("after a snapshot of %d, the log has %d to %d", tt.snapshot, first, last)
		}
		next := tt.snapshot + 1
		if last > 0 {
			must(t, s.Log.DeleteRange(next, last))
		}
		must(t, s.Log.StoreLog(&raft.Log{Index: next, Term: 2, Data: []byte("y")}))
		must(t, s.Close())
	}
}

// TestStaleEntriesAfterSnapshot checks that the entries which an installation has kept are dropped at the next start
// only if their term precedes the term of the snapshot.
func TestStaleEntriesAfterSnapshot(t *testing.T) {
	for term, want := range map[uint64]uint64{1: 0, 2: 10, 3: 10} {
		dir := t.TempDir()
		withSmallSegments(t, dir, func(s *Store) {
			must(t, s.Stable.SetUint64([]byte("CurrentTerm"), 3))
			for i := range uint64(10) {
				must(t, s.Log.StoreLog(&raft.Log{Index: i + 1, Term: term}))
			}
			takeSnapshot(t, s.disk, 5, 2, "data")
			must(t, s.Log.Installed(5))
		})
		withSmallSegments(t, dir, func(s *Store) {
			must(t, s.PrepareReplay(10))
			if last := s.Log.Last(); last != want {
				t.Errorf("a log of term %d ends at %d after a snapshot of term 2, want %d", term, last, want)
			}
		})
	}
}

// TestLogEndsBeforeItBegins covers a log whose last segment has lost all entries that were not compacted, so that
// its last index is lower than its first index. The snapshot includes the lost entries, so the storage must still
// open.
func TestLogEndsBeforeItBegins(t *testing.T) {
	dir := t.TempDir()
	s := openTestStorage(t, dir)
	must(t, s.Stable.SetUint64([]byte("CurrentTerm"), 1))
	var early []byte
	for i := range uint64(10) {
		must(t, s.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: []byte("x")}))
		if i == 2 {
			var err error
			early, err = os.ReadFile(filepath.Join(dir, "log", segmentOf(t, dir)))
			must(t, err)
		}
	}
	takeSnapshot(t, s.disk, 10, 1, "data")
	must(t, s.Log.compact(7))
	must(t, s.Close())
	must(t, os.WriteFile(filepath.Join(dir, "log", segmentOf(t, dir)), early, 0o600))
	s = openTestStorage(t, dir)
	defer s.Close()
	must(t, s.PrepareReplay(10))
	if last, err := s.Log.LastIndex(); err != nil || last != 0 {
		t.Fatalf("the log ends at %d, %v", last, err)
	}
	must(t, s.Log.StoreLog(&raft.Log{Index: 11, Term: 1, Data: []byte("x")}))
}
