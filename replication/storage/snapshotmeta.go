package storage

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	snapshotFormat        = 1
	snapshotVersionOfRaft = 1

	// The metadata of a snapshot may take baseMetaBytes, and fileMetaBytes for each file in its directory. The
	// longest description of a file has less than half of fileMetaBytes.
	baseMetaBytes = 16 << 20
	fileMetaBytes = 256
)

var errSnapshotDamaged = fmt.Errorf("snapshot is %w", ErrDamaged)

// snapshotMeta is the content of meta.json.
type snapshotMeta struct {
	Format             int                  `json:"format"`
	ID                 string               `json:"id"`
	Version            raft.SnapshotVersion `json:"version"`
	Index              uint64               `json:"index"`
	Term               uint64               `json:"term"`
	Configuration      raft.Configuration   `json:"configuration"`
	ConfigurationIndex uint64               `json:"configuration_index"`
	// Private is true if the snapshot must not be sent to other nodes.
	Private bool `json:"private,omitempty"`
	// Files lists the files in the order in which they are read: the data file first, then the parts.
	Files []SnapshotFile `json:"files"`
}

// SnapshotFile is a file of a snapshot.
type SnapshotFile struct {
	Name string `json:"name"`
	Size int64  `json:"size"`   // length of the file's prefix that belongs to the snapshot
	Sum  uint32 `json:"crc32c"` // checksum of the first Size bytes
	// ID identifies a file that several snapshots of this node can share. Files with the same ID begin with
	// the same bytes. ID is empty if the file belongs to one snapshot only.
	ID   string `json:"id,omitempty"`
	From int64  `json:"-"` // the offset at which the reader of OpenSnapshot starts in this file

	skippedSum *uint32 // the checksum of the first From bytes, if it is known
}

// sealedMeta is the metadata as it is stored, with a checksum.
type sealedMeta struct {
	Meta json.RawMessage `json:"snapshot"`
	Sum  uint32          `json:"crc32c"`
}

func (m snapshotMeta) size() (n int64) {
	for _, f := range m.Files {
		n += f.Size
	}
	return n
}

func (m snapshotMeta) raft() *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: m.Version, ID: m.ID, Index: m.Index, Term: m.Term,
		Configuration: m.Configuration, ConfigurationIndex: m.ConfigurationIndex,
		Size: m.size(),
	}
}

// write creates meta.json in dir and syncs the directory.
func (m snapshotMeta) write(dir string) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	b, err = json.Marshal(sealedMeta{Meta: b, Sum: crc32.Checksum(b, crc32c)})
	if err != nil {
		return err
	}
	return durable.Write(filepath.Join(dir, snapshotMetaFile), func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	})
}

// readSnapshotMeta reads and verifies the metadata of the snapshot with the given id, and checks the sizes of its
// files. An attached file may be larger than recorded, because it is a hard link to a file that may have grown
// since.
func readSnapshotMeta(dir, id string) (snapshotMeta, error) {
	var m snapshotMeta
	path := filepath.Join(dir, id, snapshotMetaFile)
	if err := checkMetaSize(path); err != nil {
		return m, err
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return m, err
	}
	if m, err = decodeSnapshotMeta(b); err != nil {
		return m, err
	}
	if m.ID != id {
		return m, fmt.Errorf("%w: the metadata belongs to snapshot %s", errSnapshotDamaged, m.ID)
	}
	for i, f := range m.Files {
		info, err := os.Stat(filepath.Join(dir, id, f.Name))
		if err != nil {
			return m, err
		}
		if info.Size() < f.Size || i == 0 && info.Size() != f.Size {
			return m, fmt.Errorf("%w: %s has %d bytes of %d", errSnapshotDamaged, f.Name, info.Size(), f.Size)
		}
	}
	return m, nil
}

// checkMetaSize returns an error if the metadata at path is longer than the files beside it can explain. It keeps a
// damaged length from exhausting the memory.
func checkMetaSize(path string) error {
	info, err := os.Stat(path)
	if err != nil || info.Size() <= baseMetaBytes {
		return err
	}
	files, err := os.ReadDir(filepath.Dir(path))
	if err != nil {
		return err
	}
	if info.Size() > baseMetaBytes+fileMetaBytes*int64(len(files)) {
		return fmt.Errorf("%w: the metadata is too large (%d bytes for %d files)",
			errSnapshotDamaged, info.Size(), len(files))
	}
	return nil
}

func decodeSnapshotMeta(b []byte) (snapshotMeta, error) {
	var m snapshotMeta
	var sealed sealedMeta
	if err := json.Unmarshal(b, &sealed); err != nil {
		return m, fmt.Errorf("%w: %w", errSnapshotDamaged, err)
	}
	if crc32.Checksum(sealed.Meta, crc32c) != sealed.Sum {
		return m, fmt.Errorf("%w: the checksum of its metadata is wrong", errSnapshotDamaged)
	}
	if err := json.Unmarshal(sealed.Meta, &m); err != nil {
		return m, fmt.Errorf("%w: %w", errSnapshotDamaged, err)
	}
	if m.Format != snapshotFormat || m.Version != snapshotVersionOfRaft {
		return m, fmt.Errorf("snapshot of format %d and version %d is not known", m.Format, m.Version)
	}
	if len(m.Files) == 0 || m.Files[0].Name != snapshotDataFile {
		return m, fmt.Errorf("%w: the metadata does not list the file %s", errSnapshotDamaged, snapshotDataFile)
	}
	for _, f := range m.Files {
		if !filepath.IsLocal(f.Name) || filepath.Base(f.Name) != f.Name || f.Size < 0 {
			return m, fmt.Errorf("%w: file %q has an invalid name or size", errSnapshotDamaged, f.Name)
		}
	}
	return m, nil
}

var crc32c = crc32.MakeTable(crc32.Castagnoli)
