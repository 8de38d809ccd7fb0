package storage

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"sync"
)

// snapshotReader reads the files of a snapshot as one stream. It returns the last bytes of a file
// only if the checksum is right, so that nobody can receive a complete but damaged snapshot. A
// caller that skips the beginning of a file must verify the checksum itself.
type snapshotReader struct {
	dir   string
	files []SnapshotFile // the current file and all files after it
	file  *os.File       // nil before the first read of files[0]
	left  int64          // the number of unread bytes in the current file
	sum   uint32         // checksum of the bytes read from the current file so far
	err   error          // the first error, which all later reads return
	link  func(from, to string) error
	once  sync.Once
	unpin func()
	size  int64
}

// VerifyFirst implements Files.
func (r *snapshotReader) VerifyFirst() error {
	if len(r.files) == 0 {
		return nil
	}
	first := &snapshotReader{dir: r.dir, files: r.files[:1], unpin: func() {}}
	_, err := io.Copy(io.Discard, first)
	return errors.Join(err, first.Close())
}

// Size implements Files.
func (r *snapshotReader) Size() int64 { return r.size }

// Read implements io.Reader.
func (r *snapshotReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for r.err == nil {
		n, err := r.read(p)
		r.err = err
		if n > 0 {
			return n, nil
		}
	}
	return 0, r.err
}

// read reads from the current file, and moves on to the next file at its end. It never returns both data
// and an error, but returns 0 and nil if the current file has nothing to read.
func (r *snapshotReader) read(p []byte) (int, error) {
	if len(r.files) == 0 {
		return 0, io.EOF
	}
	if r.file == nil {
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	n := 0
	if r.left > 0 {
		var err error
		n, err = r.file.Read(p[:min(int64(len(p)), r.left)])
		if err != nil {
			return 0, r.failed(err)
		}
	}
	r.left -= int64(n)
	r.sum = crc32.Update(r.sum, crc32c, p[:n])
	if r.left > 0 {
		return n, nil
	}
	if r.sum != r.files[0].Sum && (r.files[0].From == 0 || r.files[0].skippedSum != nil) {
		return 0, r.failed(errors.New("wrong checksum"))
	}
	err := r.file.Close()
	r.file, r.files = nil, r.files[1:]
	if err != nil {
		return 0, err
	}
	return n, nil
}

// Link implements Files.
func (r *snapshotReader) Link(path string, size int64) bool {
	if r.err != nil || r.file != nil || len(r.files) == 0 || r.files[0].Size != size {
		return false
	}
	from := filepath.Join(r.dir, r.files[0].Name)
	// Do not link a file that has grown, because the link would include bytes that are not part of the snapshot.
	if info, err := os.Lstat(from); err != nil || info.Size() != size {
		return false
	}
	return r.link(from, path) == nil
}

func (r *snapshotReader) next() (err error) {
	if r.file, err = os.Open(filepath.Join(r.dir, r.files[0].Name)); err != nil {
		return r.failed(err)
	}
	from := r.files[0].From
	r.left, r.sum = r.files[0].Size-from, 0
	if sum := r.files[0].skippedSum; sum != nil {
		r.sum = *sum
	}
	if _, err := r.file.Seek(from, io.SeekStart); err != nil {
		return r.failed(err)
	}
	return nil
}

func (r *snapshotReader) failed(err error) error {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("%w: %s of %s: %w", errSnapshotDamaged, r.files[0].Name, filepath.Base(r.dir), err)
}

// Close implements io.Closer. It unpins the snapshot, which may then be removed.
func (r *snapshotReader) Close() (err error) {
	r.once.Do(func() {
		if r.file != nil {
			err = r.file.Close()
		}
		r.file, r.err = nil, os.ErrClosed
		r.unpin()
	})
	return err
}
