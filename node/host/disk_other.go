//go:build unix && !linux

package host

import (
	"os"

	"golang.org/x/sys/unix"
)

// diskSpace returns the space on the file system of dir in bytes: what this process may
// use, and the total.
func diskSpace(dir string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, err
	}
	return uint64(st.Bavail) * uint64(st.Bsize), uint64(st.Blocks) * uint64(st.Bsize), nil
}

// withheldSpace returns the bytes on the file system of dir that hold no files but do not count as free, such as the
// blocks that are reserved for root. It returns 0 if they are unknown.
func withheldSpace(dir string) int64 {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0
	}
	return max(int64(st.Bfree)-int64(st.Bavail), 0) * int64(st.Bsize)
}

// allocate reserves disk space for a file. It is implemented on Linux only.
func allocate(*os.File, int64) error { return nil }
