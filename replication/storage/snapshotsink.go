package storage

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// roomStep is the number of bytes written between two checks of the free disk space.
const roomStep = 8 << 20

var errSnapshotClosed = errors.New("snapshot: use after close")

// snapshotSink writes a snapshot. Write adds bytes to the snapshot and Attach adds a file, and the snapshot's
// content follows the order of these calls. The snapshot becomes visible once Close has made it durable.
type snapshotSink struct {
	store *Snapshots
	dir   string // the temporary directory, which Close renames
	meta  snapshotMeta

	file    *os.File // the current file; nil after Attach
	buf     *bufio.Writer
	data    SnapshotFile // name, size and checksum of the current file
	checked int64        // data.Size when free space was last checked
	known   *knownParts  // nil before the first Attach
	cuts    []int64      // sizes of the remaining files into which a received snapshot is split
	closed  bool
}

func newSnapshotSink(s *Snapshots, meta snapshotMeta, cuts []int64) (*snapshotSink, error) {
	k := &snapshotSink{
		store: s, meta: meta, cuts: cuts,
		dir: filepath.Join(s.dir, meta.ID+snapshotTmp),
	}
	if err := k.begin(snapshotDataFile); err != nil {
		return nil, errors.Join(fmt.Errorf("create snapshot: %w", err), os.RemoveAll(k.dir))
	}
	return k, nil
}

// begin creates the file for the next writes.
func (k *snapshotSink) begin(name string) error {
	f, err := os.OpenFile(filepath.Join(k.dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	k.file, k.buf = f, bufio.NewWriterSize(durable.Sparse(f), 256<<10)
	k.data, k.checked = SnapshotFile{Name: name}, 0
	return nil
}

// end syncs and closes the current file, if there is one.
func (k *snapshotSink) end() error {
	if k.file == nil {
		return nil
	}
	err := k.buf.Flush()
	if err == nil {
		err = k.file.Sync()
	}
	err = errors.Join(err, k.file.Close())
	k.file = nil
	k.meta.Files = append(k.meta.Files, k.data)
	return err
}

// nextPart returns the name of the next file.
func (k *snapshotSink) nextPart() string { return fmt.Sprintf("%03d.part", len(k.meta.Files)) }

// ID implements raft.SnapshotSink.
func (k *snapshotSink) ID() string { return k.meta.ID }

// Index returns the log index that raft has assigned to the snapshot.
func (k *snapshotSink) Index() uint64 { return k.meta.Index }

// Private marks the snapshot as private, so that it is not sent to other nodes.
func (k *snapshotSink) Private() { k.meta.Private = true }

// Write implements io.Writer.
func (k *snapshotSink) Write(b []byte) (n int, err error) {
	if k.closed {
		return 0, errSnapshotClosed
	}
	for len(b) > n && err == nil {
		if k.file == nil {
			if err := k.begin(k.nextPart()); err != nil {
				return n, err
			}
		}
		part := b[n:]
		if len(k.cuts) > 0 {
			part = part[:min(int64(len(part)), k.cuts[0]-k.data.Size)]
		}
		var written int
		written, err = k.write(part)
		n += written
		if err == nil && len(k.cuts) > 0 && k.data.Size == k.cuts[0] {
			k.cuts, err = k.cuts[1:], k.end()
		}
	}
	return n, err
}

// write writes to the current file.
func (k *snapshotSink) write(b []byte) (int, error) {
	n, err := k.buf.Write(b)
	k.data.Sum = crc32.Update(k.data.Sum, crc32c, b[:n])
	k.data.Size += int64(n)
	if err == nil && k.data.Size-k.checked >= roomStep {
		k.checked = k.data.Size
		err = k.store.checkRoom()
	}
	return n, err
}

// Close implements raft.SnapshotSink. It makes the snapshot durable and visible. If that fails, it removes the
// unfinished snapshot. It has no effect after Close or Cancel.
func (k *snapshotSink) Close() error {
	if k.closed {
		return nil
	}
	k.closed = true
	defer k.unpin()
	if err := k.finish(); err != nil {
		return errors.Join(fmt.Errorf("finish snapshot %s: %w", k.meta.ID, err), os.RemoveAll(k.dir))
	}
	return nil
}

func (k *snapshotSink) unpin() {
	if k.known != nil {
		k.store.unpin(k.known.ids...)
	} else {
		k.store.unpin()
	}
}

func (k *snapshotSink) finish() error {
	if err := k.end(); err != nil {
		return err
	}
	if err := k.meta.write(k.dir); err != nil {
		return err
	}
	if err := k.store.failpoint.Try(failpoint.Point{Name: failpoint.BeforeCommit}); err != nil {
		return err
	}
	if err := os.Rename(k.dir, strings.TrimSuffix(k.dir, snapshotTmp)); err != nil {
		return err
	}
	return durable.SyncDir(k.store.dir)
}

// Cancel implements raft.SnapshotSink. It has no effect after Close or Cancel.
func (k *snapshotSink) Cancel() error {
	if k.closed {
		return nil
	}
	k.closed = true
	k.unpin()
	var err error
	if k.file != nil {
		err = k.file.Close()
	}
	return errors.Join(err, os.RemoveAll(k.dir))
}
