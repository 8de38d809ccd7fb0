package storage

import (
	"errors"
	"hash/crc32"
	"os"
	"slices"
	"testing"
)

// TestSnapshotKnownPartKeepsItsChecksum damages a file after an older snapshot has attached it. The next
// snapshot must keep the old checksum, so that the damage is detected.
func TestSnapshotKnownPartKeepsItsChecksum(t *testing.T) {
	s := openTestSnapshots(t, t.TempDir())
	part := writeFile(t, t.TempDir(), "segment", "sealed")
	takeSnapshot(t, s, 1, 1, "", part)
	if err := os.WriteFile(part, []byte("sEaled"), 0o600); err != nil { // The file keeps its inode.
		t.Fatal(err)
	}
	id := takeSnapshot(t, s, 2, 1, "", part)
	if got, err := readSnapshot(t, s, id); !errors.Is(err, errSnapshotDamaged) {
		t.Errorf("%q %v", got, err)
	}
}

// TestSnapshotContinuesAChecksum checks that only the new bytes of a grown file are read. The test damages
// the old bytes. Because their stored checksum is extended rather than recomputed, a reader of the snapshot
// detects the damage.
func TestSnapshotContinuesAChecksum(t *testing.T) {
	s := openTestSnapshots(t, t.TempDir())
	path := writeFile(t, t.TempDir(), "vectors.bin", "0123")
	snapshotOf(t, s, 1, openFile(t, path), 2)
	snapshotOf(t, s, 2, openFile(t, path), 4)
	if err := os.WriteFile(path, []byte("0X234567"), 0o600); err != nil { // The file keeps its inode.
		t.Fatal(err)
	}
	id := snapshotOf(t, s, 3, openFile(t, path), 7)
	m, err := readSnapshotMeta(s.dir, id)
	if err != nil {
		t.Fatal(err)
	}
	part := m.Files[1]
	if want := crc32.Checksum([]byte("0123456"), crc32c); part.Size != 7 || part.Sum != want {
		t.Errorf("part = %+v, want the checksum %d", part, want)
	}
	if got, err := readSnapshot(t, s, id); !errors.Is(err, errSnapshotDamaged) {
		t.Errorf("%q %v", got, err)
	}
}

// TestSnapshotOfFewerBytesThanKnown checks that a snapshot computes a new checksum if it covers less of a
// file than the older snapshots do.
func TestSnapshotOfFewerBytesThanKnown(t *testing.T) {
	s := openTestSnapshots(t, t.TempDir())
	f := openFile(t, writeFile(t, t.TempDir(), "vectors.bin", "01234567"))
	for i, size := range []int64{8, 3, 0, 5} {
		id := snapshotOf(t, s, uint64(i+1), f, size)
		if got, err := readSnapshot(t, s, id); err != nil || got != "01234567"[:size] {
			t.Errorf("%d bytes: %q %v", size, got, err)
		}
	}
}

// TestSnapshotKeepsWhatItContinues checks that older snapshots are kept while a new snapshot that may reuse their
// checksums is being written. Files are recognized by their inodes. If an older snapshot were removed, a new file
// could get the inode of one of its files, and with it the wrong checksum.
func TestSnapshotKeepsWhatItContinues(t *testing.T) {
	for name, end := range map[string]func(*snapshotSink) error{
		"close": (*snapshotSink).Close, "cancel": (*snapshotSink).Cancel,
	} {
		t.Run(name, func(t *testing.T) {
			s := openTestSnapshots(t, t.TempDir())
			part := writeFile(t, t.TempDir(), "segment", "sealed")
			older := takeSnapshot(t, s, 1, 1, "", part)
			sink := createSnapshot(t, s, 2, 1)
			if err := attach(t, sink, part); err != nil {
				t.Fatal(err)
			}
			takeSnapshot(t, s, 3, 1, "", part)
			takeSnapshot(t, s, 4, 1, "", part)
			if got := folders(t, s.dir); !slices.Contains(got, older) {
				t.Errorf("folders = %v", got)
			}
			if err := end(sink); err != nil {
				t.Fatal(err)
			}
			if got := folders(t, s.dir); len(got) != 2 {
				t.Errorf("folders = %v", got)
			}
		})
	}
}
