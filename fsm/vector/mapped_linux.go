package vector

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
)

// mapped is a memory-mapped file. The mapping may be longer than the file, so that later
// appends become readable. Reading past the end of the file faults.
type mapped struct{ bytes []byte }

// mapFile maps size bytes of a file until the result is garbage collected. It returns nil if
// address space is scarce or mmap fails.
func mapFile(f *os.File, size int64) *mapped {
	if !memory.CanMap(size) {
		return nil
	}
	b, err := unix.Mmap(int(f.Fd()), 0, int(size), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil
	}
	// Disable readahead, because the rows being read are small and rarely adjacent.
	_ = unix.Madvise(b, unix.MADV_RANDOM)
	m := &mapped{b}
	runtime.AddCleanup(m, func(b []byte) { _ = unix.Munmap(b) }, b)
	return m
}

// prefetch starts an asynchronous read of a part of a file.
func prefetch(f *os.File, p extent) {
	_ = unix.Fadvise(int(f.Fd()), p.start, int64(p.size), unix.FADV_WILLNEED)
}
