package storage

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// Attach appends the first size bytes of f to the snapshot. Those bytes must never change, but more bytes may be
// appended to f. The snapshot gets a hard link to f, or a copy if that is not possible.
func (k *snapshotSink) Attach(f *os.File, size int64) error {
	if k.closed {
		return errSnapshotClosed
	}
	if err := k.end(); err != nil {
		return err
	}
	if k.known == nil {
		k.known = k.store.knownParts()
	}
	part, err := k.attach(f, SnapshotFile{Name: k.nextPart(), Size: size})
	if err != nil {
		return fmt.Errorf("attach %s to a snapshot: %w", f.Name(), err)
	}
	k.meta.Files = append(k.meta.Files, part)
	return nil
}

// attach links or copies f into the snapshot's directory, and returns part with its checksum filled in.
func (k *snapshotSink) attach(f *os.File, part SnapshotFile) (SnapshotFile, error) {
	info, err := f.Stat()
	if err != nil {
		return part, err
	}
	if part.Size < 0 || info.Size() < part.Size {
		return part, fmt.Errorf("cannot take %d bytes from a file of %d bytes", part.Size, info.Size())
	}
	to := filepath.Join(k.dir, part.Name)
	linked, err := k.link(f.Name(), to, info)
	if err != nil {
		return part, err
	}
	if linked {
		old := k.known.find(info, part.Size)
		part.ID = cmp.Or(old.id, rand.Text())
		part.Sum, err = old.syncAndSum(f, part.Size)
	} else {
		part.Sum, err = k.copyFile(f, part.Size, to)
	}
	return part, err
}

// link creates a hard link, and reports whether the link refers to the file that the given FileInfo describes. The
// link refers to another file if the source path was replaced after the caller opened it. In that case the link is
// removed again.
func (k *snapshotSink) link(from, to string, want os.FileInfo) (bool, error) {
	if err := k.store.link(from, to); err != nil {
		if cannotLink(err) {
			return false, nil
		}
		return false, err
	}
	info, err := os.Lstat(to)
	if err != nil {
		return false, err
	}
	if os.SameFile(info, want) {
		return true, nil
	}
	return false, os.Remove(to)
}

// link is os.Link with a failpoint.
func (s *Snapshots) link(from, to string) error {
	if err := s.failpoint.Try(failpoint.Point{Name: failpoint.BeforeLink}); err != nil {
		return err
	}
	return os.Link(from, to)
}

// cannotLink reports whether err, returned by os.Link, means that the file must be copied instead.
func cannotLink(err error) bool {
	causes := []error{fs.ErrNotExist, syscall.EXDEV, syscall.EMLINK, syscall.EPERM, syscall.ENOTSUP, syscall.ENOSYS}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// copyFile makes a durable copy of the first size bytes of f and returns their
// checksum.
func (k *snapshotSink) copyFile(f *os.File, size int64, to string) (sum uint32, err error) {
	dst, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return 0, err
	}
	var room int64 // how many bytes may still be written before free space is checked again
	err = readInSteps(f, 0, size, func(b []byte) error {
		if room <= 0 {
			room = roomStep
			if err := k.store.checkRoom(); err != nil {
				return err
			}
		}
		room -= int64(len(b))
		sum = crc32.Update(sum, crc32c, b)
		_, err := dst.Write(b)
		return err
	}, dst)
	if err == nil {
		err = dst.Sync()
	}
	return sum, errors.Join(err, dst.Close())
}

// attachBuffer is how much of a file is read at once.
const attachBuffer = 256 << 10

// readInSteps calls fn with successive chunks of f in the byte range [from, to). "written" is the file that the
// caller will sync afterwards. After every durable.FlushStep bytes, readInSteps starts writing that file's dirty
// pages to disk.
func readInSteps(f io.ReaderAt, from, to int64, fn func(b []byte) error, written *os.File) error {
	buf := make([]byte, min(attachBuffer, to-from))
	for at, flushed := from, from; at < to; {
		b := buf[:min(int64(len(buf)), to-at)]
		if n, err := f.ReadAt(b, at); n < len(b) {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF // The file was truncated after its size was checked.
			}
			return err
		}
		if err := fn(b); err != nil {
			return err
		}
		at += int64(len(b))
		if at-flushed >= durable.FlushStep {
			if err := durable.WriteBack(written, at); err != nil {
				return err
			}
			flushed = at
		}
	}
	return nil
}

// knownParts lists the files that are attached to older snapshots. The files are recognized by their inodes. Their
// snapshots are therefore pinned, which prevents their removal, so that no new file can reuse the inode of a listed
// file.
type knownParts struct {
	ids   []string
	parts map[uint64][]knownPart // by inode number, which is 0 on platforms that do not report it
}

// knownPart is a file that is attached to an older snapshot. A new snapshot that attaches the same file reuses the
// checksum. That saves reading the file, and any damage since the older snapshot still shows as a checksum
// mismatch.
type knownPart struct {
	info os.FileInfo
	id   string
	size int64
	sum  uint32
}

// knownParts returns the attached files of all intact snapshots, and pins those snapshots.
func (s *Snapshots) knownParts() *knownParts {
	k := &knownParts{parts: map[uint64][]knownPart{}}
	metas, err := s.intact()
	if err != nil {
		return k // Without known checksums, every attached file is simply read in full.
	}
	for _, m := range metas {
		s.pin(m.ID)
		k.ids = append(k.ids, m.ID)
		for _, f := range m.Files[1:] {
			if info, err := os.Lstat(filepath.Join(s.dir, m.ID, f.Name)); err == nil {
				_, inode := durable.Allocated(info)
				k.parts[inode] = append(k.parts[inode], knownPart{info: info, id: f.ID, size: f.Size, sum: f.Sum})
			}
		}
	}
	return k
}

// find looks for the file that info describes among the older snapshots. It returns the part that covers the most
// bytes of that file without exceeding size, or the zero knownPart if there is no such part.
func (k *knownParts) find(info os.FileInfo, size int64) (best knownPart) {
	_, inode := durable.Allocated(info)
	for _, p := range k.parts[inode] {
		if p.size <= size && p.size >= best.size && os.SameFile(p.info, info) {
			best = p
		}
	}
	return best
}

// syncAndSum makes the first size bytes of f durable, and returns their checksum. It reads only the bytes after the
// first old.size bytes, whose checksum is known from an older snapshot.
func (old knownPart) syncAndSum(f *os.File, size int64) (uint32, error) {
	if old.info != nil && old.size == size {
		return old.sum, nil // The older snapshot has already synced these bytes.
	}
	sum := old.sum
	err := readInSteps(f, old.size, size, func(b []byte) error {
		sum = crc32.Update(sum, crc32c, b)
		return nil
	}, f)
	if err != nil {
		return 0, err
	}
	return sum, f.Sync()
}
