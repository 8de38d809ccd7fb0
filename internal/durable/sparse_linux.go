package durable

import (
	"errors"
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

// Allocate prepares f for a write of length bytes at offset, so that the write takes no more disk space than it needs.
// The size of f does not change. Allocate does nothing except on XFS, and leaves it to the write to report errors.
func Allocate(f File, offset, length int64) {
	var st unix.Statfs_t
	if fd := int(f.Fd()); unix.Fstatfs(fd, &st) == nil && st.Type == unix.XFS_SUPER_MAGIC {
		_ = unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, offset, length)
	}
}

// DataBytes returns the given size of the file at path minus its holes. Unlike the result of Allocated, it does not
// depend on whether the file system compresses. Holes that cannot be located count as data.
func DataBytes(path string, size int64) int64 {
	f, err := Open(path)
	if err != nil {
		return size
	}
	defer f.Close()
	var holes int64
	for at := int64(0); at < size; {
		hole, err := f.Seek(at, unix.SEEK_HOLE)
		if err != nil || hole >= size {
			break
		}
		at, err = f.Seek(hole, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) { // The hole reaches the end of the file.
			return hole - holes
		}
		if err != nil || at <= hole {
			break
		}
		holes += at - hole
	}
	return size - holes
}
