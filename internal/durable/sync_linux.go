package durable

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// WriteBack starts writing the first size bytes of f to the disk, without metadata, so that a later fsync
// has less to do. It first waits for the writes that the previous call has started. The disk thus works
// while the caller prepares more data, but is never more than one call behind.
func WriteBack(f *os.File, size int64) error {
	err := unix.SyncFileRange(int(f.Fd()), 0, size, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) {
		return nil // The file system does not support the call. The final fsync is sufficient.
	}
	return err
}

// SyncData calls fdatasync on f. That makes the content and the size durable, but not the timestamps, which
// would take another write to the disk.
func SyncData(f File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); !errors.Is(err, unix.EINTR) {
			return os.NewSyscallError("sync "+f.Name(), err)
		}
	}
}

// Uncache drops f from the page cache, so that it does not displace more useful pages. It is meant for
// files that have been synced and will not be read soon.
func Uncache(f File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }
