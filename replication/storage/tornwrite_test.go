package storage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
)

// TestTornSeal loses each sector of a write that seals a segment, as a power failure may. The earlier entries must
// remain readable, and the log must accept further entries.
func TestTornSeal(t *testing.T) {
	const first = 1000
	fill := func(l *Log, next uint64) error { return l.StoreLogs(numberedEntries(next, 4, 4500)) }
	cut := func(l *Log, next uint64) error { return l.DeleteRange(next-1, next-1) }
	for name, tt := range map[string]struct {
		stored uint64
		size   int
		seal   func(l *Log, next uint64) error
	}{
		"first write of the segment": {1, 20000, fill},
		"later write":                {280, 1, fill},
		"truncation":                 {280, 1, cut},
	} {
		t.Run(name, func(t *testing.T) {
			before, after := t.TempDir(), t.TempDir()
			entries := numberedEntries(first, tt.stored, tt.size)
			withSmallSegments(t, before, func(s *Store) {
				must(t, s.Stable.SetUint64([]byte("CurrentTerm"), 1))
				must(t, s.Log.StoreLogs(entries))
			})
			var tail string
			withSmallSegments(t, before, func(s *Store) {
				segments := s.segments.state.Load().Segments
				tail = filepath.Join("log", segment.FileName(segments[len(segments)-1]))
			})
			must(t, os.CopyFS(after, os.DirFS(before)))
			withSmallSegments(t, after, func(s *Store) { must(t, tt.seal(s.Log, first+tt.stored)) })
			for at, torn := range tornVersions(t, filepath.Join(before, tail), filepath.Join(after, tail)) {
				t.Run(fmt.Sprint(at), func(t *testing.T) {
					dir := t.TempDir()
					must(t, os.CopyFS(dir, os.DirFS(before)))
					must(t, os.WriteFile(filepath.Join(dir, tail), torn, 0o600))
					more := numberedEntries(first+tt.stored, 1, 100)
					withSmallSegments(t, dir, func(s *Store) { must(t, s.Log.StoreLogs(more)) })
					withSmallSegments(t, dir, func(s *Store) { expectLog(t, s.Log, append(entries, more...)) })
				})
			}
		})
	}
}

// withSmallSegments opens a storage with segments of 16 KiB, calls use, and closes the storage.
func withSmallSegments(t *testing.T, dir string, use func(*Store)) {
	t.Helper()
	cfg := testConfig(dir, func(err error) { t.Error(err) })
	cfg.LogBytes = 128 << 10
	s, err := Open(cfg)
	must(t, err)
	defer func() { must(t, s.Close()) }()
	use(s)
}

// numberedEntries returns consecutive entries. Their data looks like the header of an index wherever it is cut.
func numberedEntries(first, count uint64, size int) (entries []*raft.Log) {
	for i := range count {
		entries = append(entries, &raft.Log{Index: first + i, Term: 1, Data: bytes.Repeat([]byte{segment.FrameIndex}, size)})
	}
	return entries
}

// tornVersions returns copies of the file after, in each of which one changed sector is as in the file before. The
// keys are the offsets of those sectors.
func tornVersions(t *testing.T, before, after string) map[int][]byte {
	const sector = 512
	old, err := os.ReadFile(before)
	must(t, err)
	written, err := os.ReadFile(after)
	must(t, err)
	old = append(old, make([]byte, len(written))...)
	versions := map[int][]byte{}
	for at := 0; at < len(written); at += sector {
		torn := bytes.Clone(written)
		copy(torn[at:], old[at:at+sector])
		if !bytes.Equal(torn, written) {
			versions[at] = torn
		}
	}
	if len(versions) < 3 {
		t.Fatalf("the write has changed only %d sectors", len(versions))
	}
	return versions
}

func expectLog(t *testing.T, l *Log, entries []*raft.Log) {
	t.Helper()
	if want := entries[len(entries)-1].Index; l.Last() != want {
		t.Errorf("the log ends at %d, want %d", l.Last(), want)
	}
	for _, want := range entries {
		var got raft.Log
		if err := l.read(want.Index, &got); err != nil || !bytes.Equal(got.Data, want.Data) {
			t.Fatalf("entry %d is lost: %v", want.Index, err)
		}
	}
}
