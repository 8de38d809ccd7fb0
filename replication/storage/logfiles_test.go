package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// TestFewOpenSegments writes and reads many more segments than may be open, from
// several goroutines.
func TestFewOpenSegments(t *testing.T) {
	files := &logFiles{VFS: fs.New()}
	dir := t.TempDir()
	var segments []*segmentFile
	for i := range 5 * maxOpenSegments {
		created, err := files.Create(dir, fmt.Sprint(i), 64)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := created.WriteAt(fmt.Appendf(nil, "segment %3d", i), 0); err != nil {
			t.Fatal(err)
		}
		if err := created.Sync(); err != nil {
			t.Fatal(err)
		}
		segments = append(segments, created.(*segmentFile))
	}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for i, f := range segments {
				b := make([]byte, 11)
				if _, err := f.ReadAt(b, 0); err != nil || string(b) != fmt.Sprintf("segment %3d", i) {
					t.Errorf("%d: %q, %v", i, b, err)
				}
			}
		})
	}
	wg.Wait()
	if n := len(files.open); n > maxOpenSegments {
		t.Errorf("%d segments are open", n)
	}
	for _, f := range segments {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}
	if _, err := segments[0].ReadAt(make([]byte, 1), 0); !errors.Is(err, os.ErrClosed) {
		t.Errorf("a read of a closed segment returned %v, want %v", err, os.ErrClosed)
	}
	if len(files.open) != 0 {
		t.Errorf("%d segments are still open", len(files.open))
	}
}

// TestWrittenSegmentStaysOpen checks that a segment is not closed before its Sync if a write begins just as
// the segment is chosen to be closed.
func TestWrittenSegmentStaysOpen(t *testing.T) {
	files := &logFiles{VFS: fs.New()}
	dir := t.TempDir()
	create := func(i int) error {
		f, err := files.Create(dir, fmt.Sprint(i), 64)
		if err != nil {
			return err
		}
		t.Cleanup(func() { must(t, f.Close()) })
		return f.Sync()
	}
	for i := range maxOpenSegments {
		must(t, create(i))
	}
	oldest := files.open[0]
	created := make(chan error, 1)
	files.failpoint = func(p failpoint.Point) error {
		if p.Name != failpoint.BeforeWrite {
			return nil
		}
		go func() { created <- create(maxOpenSegments) }()
		testenv.Eventually(t, "Create waits for the oldest segment's lock", func() bool {
			if !oldest.mu.TryRLock() {
				return true
			}
			oldest.mu.RUnlock()
			return false
		})
		return nil
	}
	_, err := oldest.WriteAt([]byte("entry"), 0)
	must(t, errors.Join(err, <-created))
	if oldest.file == nil {
		t.Error("the segment was closed with an unsynced write")
	}
	if n := len(files.open); n != maxOpenSegments {
		t.Errorf("%d segments are open, want %d", n, maxOpenSegments)
	}
}

// TestKilledBetweenSegments simulates a crash after a log segment was filled, but before the next segment
// was created.
func TestKilledBetweenSegments(t *testing.T) {
	dir := t.TempDir()
	s := openTestStorage(t, dir)
	must(t, s.Stable.SetUint64([]byte("CurrentTerm"), 1))
	store := func(from, to uint64) {
		t.Helper()
		for i := from; i <= to; i++ {
			must(t, s.Log.StoreLog(&raft.Log{Index: i, Term: 1, Data: fmt.Append(nil, i)}))
		}
	}
	store(1, 10)
	must(t, s.Close())

	var state types.PersistentState
	_, err := smallFile(filepath.Join(dir, "log", "segments")).read(&state)
	must(t, err)
	tail, err := newLogFiles(filepath.Join(dir, "log"), nil, nil).RecoverTail(state.Segments[len(state.Segments)-1])
	must(t, err)
	_, err = tail.ForceSeal()
	must(t, errors.Join(err, tail.Close()))

	for round := range uint64(2) { // The second start has nothing to repair.
		s = openTestStorage(t, dir)
		store(11+10*round, 20+10*round)
		for i := uint64(1); i <= 20+10*round; i++ {
			var l raft.Log
			if err := s.Log.GetLog(i, &l); err != nil || string(l.Data) != fmt.Sprint(i) {
				t.Errorf("entry %d: %q, %v", i, l.Data, err)
			}
		}
		must(t, s.Close())
	}
}

// nearlyFullDisk is a file system on which a preallocation fails halfway.
type nearlyFullDisk struct{ types.VFS }

func (d nearlyFullDisk) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := d.VFS.Create(dir, name, size/2)
	if err != nil || size == 0 {
		return f, err
	}
	return nil, errors.Join(syscall.ENOSPC, f.Close())
}

// TestSegmentWithoutPreallocation checks that the log goes on if the disk has no room for a whole segment, and that
// the failed attempt does not keep the remaining space.
func TestSegmentWithoutPreallocation(t *testing.T) {
	dir := t.TempDir()
	files := segment.NewFiler(dir, &logFiles{VFS: nearlyFullDisk{fs.New()}})
	info := types.SegmentInfo{ID: 1, BaseIndex: 1, MinIndex: 1, SizeLimit: 1 << 20}
	tail, err := files.Create(info)
	must(t, err)
	must(t, tail.Append([]types.LogEntry{{Index: 1, Data: []byte("entry")}}))
	must(t, tail.Close())
	if size := len(readFile(t, filepath.Join(dir, segment.FileName(info)))); size > sector {
		t.Errorf("a segment with one small entry takes %d bytes", size)
	}
	tail, err = files.RecoverTail(info)
	must(t, err)
	defer tail.Close()
	entry, err := tail.GetLog(1)
	must(t, err)
	if string(entry.Bs) != "entry" {
		t.Errorf("the entry was read as %q", entry.Bs)
	}
}
