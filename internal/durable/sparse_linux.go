package durable

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// PunchHole deallocates length bytes of f, starting at offset. The range then reads as zeros, and f keeps
// its size. The error matches errors.ErrUnsupported if the file system does not support holes.
func PunchHole(f *os.File, offset, length int64) error {
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length)
}

// Allocated returns the disk space that a file occupies, and its inode number, which identifies hard links
// to the same file. inode is 0 if it is unknown.
func Allocated(info fs.FileInfo) (bytes int64, inode uint64) {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Blocks * 512, stat.Ino
	}
	return info.Size(), 0
}
