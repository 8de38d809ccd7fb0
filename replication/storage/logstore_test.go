package storage

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// openTestStorage opens a small storage, which fails the test when a write fails.
func openTestStorage(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := Open(testConfig(dir, func(err error) { t.Error(err) }))
	must(t, err)
	return s
}

func testConfig(dir string, fatal func(error)) Config {
	return Config{
		Dir: dir, LogBytes: 8 << 20, FreeSpace: ampleSpace,
		Fatal: fatal, Logger: slog.New(slog.DiscardHandler), WalLogger: hclog.NewNullLogger(),
	}
}

// TestDeletedEntriesAreGone checks that the log returns only the entries between its first and last index,
// whatever its segments still hold.
func TestDeletedEntriesAreGone(t *testing.T) {
	s := openTestStorage(t, t.TempDir())
	defer s.Close()
	for i := range uint64(20) {
		if err := s.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: []byte("x")}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Log.DeleteRange(1, 10); err != nil {
		t.Fatal(err)
	}
	if err := s.Log.DeleteRange(19, 20); err != nil {
		t.Fatal(err)
	}
	for i := range uint64(22) {
		var l raft.Log
		err := s.Log.GetLog(i, &l)
		if there := 11 <= i && i <= 18; there && (err != nil || l.Index != i) || !there && !errors.Is(err, raft.ErrLogNotFound) {
			t.Errorf("entry %d: %v", i, err)
		}
	}
}

// TestLogOpensAfterItsEndWasCut checks that a log can be reopened after its end was truncated, as happens
// when it conflicts with a new leader's log.
func TestLogOpensAfterItsEndWasCut(t *testing.T) {
	dir := t.TempDir()
	s := openTestStorage(t, dir)
	must(t, s.Stable.SetUint64([]byte("CurrentTerm"), 1))
	store := func(from, to, term uint64) {
		t.Helper()
		for i := from; i <= to; i++ {
			if err := s.Log.StoreLog(&raft.Log{Index: i, Term: term, Data: []byte("x")}); err != nil {
				t.Fatal(err)
			}
		}
	}
	store(1, 10, 1)
	for term := uint64(2); term < 5; term++ {
		if err := s.Log.DeleteRange(9, 10); err != nil {
			t.Fatal(err)
		}
		store(9, 10, term)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s = openTestStorage(t, dir)
		for i := uint64(1); i <= 10; i++ {
			want := uint64(1)
			if i > 8 {
				want = term
			}
			var l raft.Log
			if err := s.Log.GetLog(i, &l); err != nil || l.Term != want {
				t.Fatalf("entry %d of term %d: %v, want term %d", i, l.Term, err, want)
			}
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}
