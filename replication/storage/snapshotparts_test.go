package storage

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

func TestSnapshotFailedAttachLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	s := openTestSnapshots(t, dir)
	sink := createSnapshot(t, s, 1, 1)
	f := openFile(t, writeFile(t, t.TempDir(), "segment", "sealed"))
	for _, size := range []int64{-1, 7} {
		if err := sink.Attach(f, size); err == nil {
			t.Errorf("%d bytes of six were attached", size)
		}
	}
	if err := sink.Cancel(); err != nil || len(folders(t, dir)) != 0 {
		t.Errorf("%v %v", err, folders(t, dir))
	}
}

// TestSnapshotIsInOrder checks that a snapshot returns written bytes and attached files in the order in
// which they were added.
func TestSnapshotIsInOrder(t *testing.T) {
	s := openTestSnapshots(t, t.TempDir())
	sink := createSnapshot(t, s, 1, 1)
	sink.Private()
	for _, part := range []string{"one", "two", "three"} {
		if _, err := sink.Write([]byte("<" + part + ">")); err != nil {
			t.Fatal(err)
		}
		if err := attach(t, sink, writeFile(t, t.TempDir(), part, part)); err != nil {
			t.Fatal(err)
		}
	}
	id := finish(t, sink)
	s = openTestSnapshots(t, s.dir)
	if got, err := readSnapshot(t, s, id); err != nil || got != "<one>one<two>two<three>three" {
		t.Errorf("%q %v", got, err)
	}
	if store := (&Store{disk: s}); !store.NewestIsPrivate() {
		t.Error("it is for other nodes")
	}
}

func TestSnapshotPartsAreLinks(t *testing.T) {
	dir := t.TempDir()
	s := openTestSnapshots(t, filepath.Join(dir, "snapshots"))
	part := writeFile(t, dir, "segment", "sealed")
	id := takeSnapshot(t, s, 1, 1, "d", part)
	a, errA := os.Stat(part)
	b, errB := os.Stat(filepath.Join(s.dir, id, "001.part"))
	if errA != nil || errB != nil || !os.SameFile(a, b) {
		t.Error("the part is a copy")
	}
	if err := os.Remove(part); err != nil { // Delete the original file, as retention would.
		t.Fatal(err)
	}
	if got, err := readSnapshot(t, s, id); err != nil || got != "dsealed" {
		t.Errorf("%q %v", got, err)
	}
}

func TestSnapshotCopiesWhereLinksFail(t *testing.T) {
	path := writeFile(t, t.TempDir(), "segment", "sealed and more")
	for _, reason := range []error{syscall.EXDEV, syscall.EMLINK, syscall.EPERM} {
		s := openTestSnapshots(t, t.TempDir())
		s.failpoint = failLinks(reason)
		id := snapshotOf(t, s, 1, openFile(t, path), 6)
		if got, err := readSnapshot(t, s, id); err != nil || got != "sealed" {
			t.Errorf("%v: %q %v", reason, got, err)
		}
	}
	s := openTestSnapshots(t, t.TempDir())
	s.failpoint = failLinks(syscall.EIO)
	sink := createSnapshot(t, s, 1, 1)
	if err := attach(t, sink, path); !errors.Is(err, syscall.EIO) {
		t.Errorf("err = %v", err)
	}
	_ = sink.Cancel()
}

// TestSnapshotOfAFileThatLostItsName checks that Attach uses the content of the open file, even if its path
// has since been removed or replaced.
func TestSnapshotOfAFileThatLostItsName(t *testing.T) {
	for name, lose := range map[string]func(t *testing.T, path string) error{
		"removed": func(_ *testing.T, path string) error { return os.Remove(path) },
		"renamed": func(_ *testing.T, path string) error { return os.Rename(path, path+".old") },
		"replaced": func(t *testing.T, path string) error {
			return os.Rename(writeFile(t, filepath.Dir(path), "new", "another file"), path)
		},
		"symbolic link": func(_ *testing.T, path string) error {
			return errors.Join(os.Rename(path, path+".old"), os.Symlink(path+".old", path))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := openTestSnapshots(t, t.TempDir())
			f := openFile(t, writeFile(t, t.TempDir(), "vectors.bin", "0123456789"))
			if err := lose(t, f.Name()); err != nil {
				t.Fatal(err)
			}
			id := snapshotOf(t, s, 1, f, 8)
			if got, err := readSnapshot(t, s, id); err != nil || got != "01234567" {
				t.Errorf("%q %v", got, err)
			}
			info, err := os.Lstat(filepath.Join(s.dir, id, "001.part"))
			if err != nil || info.Size() != 8 || !info.Mode().IsRegular() {
				t.Errorf("the part is no copy: %v %v", info, err)
			}
			if got := folders(t, filepath.Join(s.dir, id)); len(got) != 3 {
				t.Errorf("files = %v", got)
			}
		})
	}
}

// TestSnapshotPartMayGrow checks that bytes appended to an attached file appear only in the next snapshot,
// and do not damage earlier snapshots.
func TestSnapshotPartMayGrow(t *testing.T) {
	s := openTestSnapshots(t, t.TempDir())
	path := writeFile(t, t.TempDir(), "vectors.bin", "0123")
	sink := createSnapshot(t, s, 1, 1)
	appendFile(t, path, "45") // The file grows after the state is frozen, but before it is attached.
	if err := sink.Attach(openFile(t, path), 4); err != nil {
		t.Fatal(err)
	}
	appendFile(t, path, "67")
	older := finish(t, sink)
	appendFile(t, path, "89")
	newer := snapshotOf(t, s, 2, openFile(t, path), 8)
	appendFile(t, path, "ab")
	s = openTestSnapshots(t, s.dir)
	if got := listed(t, s); !slices.Equal(got, []string{newer, older}) {
		t.Errorf("list = %v", got)
	}
	for id, want := range map[string]string{older: "0123", newer: "01234567"} {
		if got, err := readSnapshot(t, s, id); err != nil || got != want {
			t.Errorf("%q %v, want %q", got, err, want)
		}
	}
}

// TestSnapshotTruncatedPart truncates a file that two snapshots share. The newer snapshot is then damaged,
// but the older snapshot, which needs fewer bytes, remains usable.
func TestSnapshotTruncatedPart(t *testing.T) {
	s := openTestSnapshots(t, t.TempDir())
	path := writeFile(t, t.TempDir(), "vectors.bin", "01234567")
	older := snapshotOf(t, s, 1, openFile(t, path), 4)
	newer := snapshotOf(t, s, 2, openFile(t, path), 8)
	if err := os.Truncate(path, 6); err != nil {
		t.Fatal(err)
	}
	if got := listed(t, s); !slices.Equal(got, []string{older}) {
		t.Errorf("list = %v", got)
	}
	if _, _, err := s.Open(newer); !errors.Is(err, errSnapshotDamaged) {
		t.Errorf("open: %v", err)
	}
	if got, err := readSnapshot(t, s, older); err != nil || got != "0123" {
		t.Errorf("%q %v", got, err)
	}
	appendFile(t, path, "xx") // The file grows again, but with different bytes.
	if got, err := readSnapshot(t, s, newer); !errors.Is(err, errSnapshotDamaged) {
		t.Errorf("%q %v", got, err)
	}
}

// TestSnapshotOfManySteps attaches a file that is larger than durable.FlushStep, both as a hard link and as a copy.
// A first snapshot holds only a prefix of the file. With a hard link, the second snapshot must therefore extend the
// prefix's checksum from an unaligned offset.
func TestSnapshotOfManySteps(t *testing.T) {
	const size = 2*durable.FlushStep + attachBuffer + 5
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(i * i >> 3)
	}
	f := openFile(t, writeFile(t, t.TempDir(), "vectors.bin", string(b)))
	linked, copied := openTestSnapshots(t, t.TempDir()), openTestSnapshots(t, t.TempDir())
	copied.failpoint = failLinks(syscall.EXDEV)
	for _, s := range []*Snapshots{linked, copied} {
		for i, n := range []int64{durable.FlushStep/2 + 1, size} {
			id := snapshotOf(t, s, uint64(i+1), f, n)
			if got, err := readSnapshot(t, s, id); err != nil || got != string(b[:n]) {
				t.Errorf("%d of %d bytes, %v", len(got), n, err)
			}
		}
	}
}

// TestSnapshotCopyNeedsRoom checks that copying a file fails rather than use up space.Floor.
func TestSnapshotCopyNeedsRoom(t *testing.T) {
	s := openTestSnapshots(t, t.TempDir())
	s.failpoint = failLinks(syscall.EXDEV)
	sink := createSnapshot(t, s, 1, 1)
	s.free = func(string) (uint64, error) { return space.Floor - 1, nil }
	if err := attach(t, sink, writeFile(t, t.TempDir(), "segment", "sealed")); !fault.Is(err, fault.InsufficientStorage) {
		t.Errorf("err = %v", err)
	}
	_ = sink.Cancel()
}

// failLinks returns a failpoint that fails all hard links.
func failLinks(reason error) failpoint.Hook {
	return func(p failpoint.Point) error {
		if p.Name == failpoint.BeforeLink {
			return &os.LinkError{Op: "link", Err: reason}
		}
		return nil
	}
}

// TestKnownPartsAreIndexed checks that attaching a file does not compare it with the unrelated files of older
// snapshots.
func TestKnownPartsAreIndexed(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this machine reports no inode numbers")
	}
	s, dir := openTestSnapshots(t, t.TempDir()), t.TempDir()
	files := []string{writeFile(t, dir, "a", "1"), writeFile(t, dir, "b", "2"), writeFile(t, dir, "c", "3")}
	takeSnapshot(t, s, 1, 1, "d", files...)
	takeSnapshot(t, s, 2, 1, "d", files...)
	known := s.knownParts()
	if len(known.parts) != len(files) {
		t.Errorf("the parts of %d files are in %d groups", len(files), len(known.parts))
	}
}
