package host

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// diskSpace returns the bytes available to this process and the total size of the file system that holds dir. Linux
// reports both values in units of Frsize, which may be smaller than the block size Bsize.
func diskSpace(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, err
	}
	return st.Bavail * uint64(st.Frsize), st.Blocks * uint64(st.Frsize), nil
}

// withheldSpace returns the bytes on the file system of dir that hold no files but do not count as free, such as the
// blocks that are reserved for root. It returns 0 if they are unknown.
func withheldSpace(dir string) int64 {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0
	}
	return int64((st.Bfree - min(st.Bavail, st.Bfree)) * uint64(st.Frsize))
}

// allocate reserves disk space for a file if the file system supports it.
func allocate(f *os.File, bytes int64) error {
	err := unix.Fallocate(int(f.Fd()), 0, 0, bytes)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return nil
	}
	return err
}
