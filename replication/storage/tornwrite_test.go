package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
)

const sector = 512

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
			withSmallSegments(t, before, func(s *Store) { tail = lastSegment(s) })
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

// TestRepeatedTornWrites tears most writes to a log, whose data consists of what could be the headers of frames.
func TestRepeatedTornWrites(t *testing.T) {
	dir, random := t.TempDir(), rand.New(rand.NewPCG(1, 1))
	stored := numberedEntries(1, 1, 1)
	withSmallSegments(t, dir, func(s *Store) {
		must(t, s.Stable.SetUint64([]byte("CurrentTerm"), 1))
		must(t, s.Log.StoreLogs(stored))
	})
	for range 200 {
		next := numberedEntries(uint64(len(stored)+1), 1, random.IntN(8))
		for range 200 + random.IntN(600) {
			next[0].Data = binary.LittleEndian.AppendUint64(next[0].Data, 1+random.Uint64N(3))
		}
		var tail string
		withSmallSegments(t, dir, func(s *Store) {
			expectLog(t, s.Log, stored)
			tail = filepath.Join(dir, lastSegment(s))
		})
		catalog := filepath.Join(dir, "log", "segments")
		before := readFile(t, catalog)
		withSmallSegments(t, dir, func(s *Store) { must(t, s.Log.StoreLogs(next)) })
		if random.IntN(3) == 0 {
			stored = append(stored, next...)
			continue
		}
		torn := readFile(t, tail)
		clear(torn[bytes.Index(torn, next[0].Data)+sector:][:sector])
		must(t, os.WriteFile(tail, torn, 0o600))
		must(t, os.WriteFile(catalog, before, 0o600))
	}
}

// TestOpenKeepsDamagedSegment checks that the entries behind a damaged header are not erased like a torn write,
// nor dropped because the log seems to end before the snapshot.
func TestOpenKeepsDamagedSegment(t *testing.T) {
	for _, intact := range []uint64{0, 2} {
		dir, tail, header := t.TempDir(), "", int64(0)
		withSmallSegments(t, dir, func(s *Store) {
			must(t, s.Stable.SetUint64([]byte("CurrentTerm"), 1))
			tail = filepath.Join(dir, lastSegment(s))
			for _, entry := range numberedEntries(1, intact, 100) {
				must(t, s.Log.StoreLog(entry))
			}
			end, err := endOfWrites(bytes.NewReader(readFile(t, tail)))
			must(t, err)
			header = max(end, segmentHeaderBytes)
			for _, entry := range numberedEntries(intact+1, 5-intact, 100) {
				must(t, s.Log.StoreLog(entry))
			}
			takeSnapshot(t, s.disk, 4, 1, "data")
		})
		damaged := readFile(t, tail)
		damaged[header] ^= 0x10
		must(t, os.WriteFile(tail, damaged, 0o600))
		withSmallSegments(t, dir, func(s *Store) {
			if err := s.PrepareReplay(5); !errors.Is(err, ErrDamaged) {
				t.Errorf("the damage after %d entries is not reported: %v", intact, err)
			}
		})
		if !bytes.Equal(readFile(t, tail), damaged) {
			t.Errorf("the segment with %d intact entries was changed", intact)
		}
	}
}

// FuzzEndOfWrites checks that cutting a segment after its last intact write keeps that write.
func FuzzEndOfWrites(f *testing.F) {
	write := append(make([]byte, segmentHeaderBytes), "\x01\x00\x00\x00\x05\x00\x00\x00entry\x00\x00\x00"...)
	sum := crc32.Checksum(write, crc32c)
	f.Add(binary.LittleEndian.AppendUint32(append(write, segment.FrameCommit, 0, 0, 0), sum))
	f.Fuzz(func(t *testing.T, data []byte) {
		end, err := endOfWrites(bytes.NewReader(data))
		must(t, err)
		if again, err := endOfWrites(bytes.NewReader(data[:end])); again != end || err != nil {
			t.Errorf("the writes end at %d, but after the cut at %d: %v", end, again, err)
		}
	})
}

func lastSegment(s *Store) string {
	segments := s.segments.state.Load().Segments
	return filepath.Join("log", segment.FileName(segments[len(segments)-1]))
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return content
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
	written := readFile(t, after)
	old := append(readFile(t, before), make([]byte, len(written))...)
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
