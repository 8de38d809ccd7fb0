package vector

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
)

// mapped is a file in the address space. It may be longer than the file, whose later parts
// can be read once they are written. Reading what is not there is a fault.
type mapped struct{ bytes []byte }

// mapFile maps size bytes of a file, until the garbage collector finds that the result is
// not in use. It returns nil if addresses are scarce or the system refuses.
func mapFile(f *os.File, size int64) *mapped {
	if !memory.CanMap(size) {
		return nil
	}
	b, err := unix.Mmap(int(f.Fd()), 0, int(size), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil
	}
	_ = unix.Madvise(b, unix.MADV_RANDOM) // rows are small, and seldom beside each other
	m := &mapped{b}
	runtime.AddCleanup(m, func(b []byte) { _ = unix.Munmap(b) }, b)
	return m
}

// prefetch makes the system start to read a part of a file, without waiting for it.
func prefetch(f *os.File, p place) {
	_ = unix.Fadvise(int(f.Fd()), p.start, int64(p.size), unix.FADV_WILLNEED)
}
