//go:build !linux

package durable

import (
	"errors"
	"io/fs"
	"os"
)

// PunchHole is supported only on Linux.
func PunchHole(*os.File, int64, int64) error { return errors.ErrUnsupported }

// Allocated returns the size of a file. On this platform, inode is always 0, which means unknown.
func Allocated(info fs.FileInfo) (bytes int64, inode uint64) { return info.Size(), 0 }

// Allocate does nothing on this platform.
func Allocate(File, int64, int64) {}

// DataBytes returns size, because holes count as data on this platform.
func DataBytes(_ string, size int64) int64 { return size }
