package durable

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// WriteBack starts writing the first size bytes of f to the disk, without metadata, so that
// fsync has less to do. It first waits for the writes of the last call. So the disk works while
// the caller prepares the next bytes, and never has more to do than one such step.
func WriteBack(f *os.File, size int64) error {
	err := unix.SyncFileRange(int(f.Fd()), 0, size, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) {
		return nil // not supported by the file system; the final fsync suffices
	}
	return err
}

// SyncData makes the content and the size of f durable, but not its times, which would take
// another write to the disk.
func SyncData(f File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); !errors.Is(err, unix.EINTR) {
			return os.NewSyscallError("sync "+f.Name(), err)
		}
	}
}

// Uncache removes a durable file that will not be read soon from the system's cache, where it
// would evict others.
func Uncache(f File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }
