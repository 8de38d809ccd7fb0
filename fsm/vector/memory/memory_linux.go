package memory

import (
	"bytes"
	"os"

	"golang.org/x/sys/unix"
)

// advise says whether s should get huge pages when it is first written.
func (s span) advise(huge bool) {
	advice := uintptr(unix.MADV_NOHUGEPAGE)
	if huge {
		advice = unix.MADV_HUGEPAGE
	}
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, s.start, s.size, advice)
}

// collapse replaces the small pages in s, from Linux 6.1 on. The system would do that even if
// its operator has turned huge pages off.
func (s span) collapse() {
	setting, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if err == nil && !bytes.Contains(setting, []byte("[never]")) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, s.start, s.size, unix.MADV_COLLAPSE)
	}
}

// reserve returns addresses without memory; nil if there are too few.
func reserve(size int) []byte {
	all, err := unix.Mmap(-1, 0, size, unix.PROT_NONE, unix.MAP_ANON|unix.MAP_PRIVATE|unix.MAP_NORESERVE)
	if err != nil {
		return nil
	}
	return all
}

// unlock makes reserved addresses accessible. The system provides the memory when they
// are first used.
func unlock(b []byte) bool {
	if unix.Mprotect(b, unix.PROT_READ|unix.PROT_WRITE) != nil {
		return false
	}
	hugePagesOf(b).advise(true)
	return true
}

// free frees what reserve has returned.
func free(all []byte) { _ = unix.Munmap(all) }
