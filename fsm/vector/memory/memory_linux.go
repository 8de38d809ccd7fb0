package memory

import (
	"bytes"
	"os"

	"golang.org/x/sys/unix"
)

// advise sets whether s gets huge pages when it is first written.
func (s span) advise(huge bool) {
	advice := uintptr(unix.MADV_NOHUGEPAGE)
	if huge {
		advice = unix.MADV_HUGEPAGE
	}
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, s.start, s.size, advice)
}

// collapse merges the small pages in s into huge pages, on Linux 6.1 and later. It checks the system
// setting first, because MADV_COLLAPSE takes effect even if the operator has disabled huge pages.
func (s span) collapse() {
	setting, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if err == nil && !bytes.Contains(setting, []byte("[never]")) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, s.start, s.size, unix.MADV_COLLAPSE)
	}
}

// reserve reserves address space without memory. It returns nil on failure.
func reserve(size int) []byte {
	all, err := unix.Mmap(-1, 0, size, unix.PROT_NONE, unix.MAP_ANON|unix.MAP_PRIVATE|unix.MAP_NORESERVE)
	if err != nil {
		return nil
	}
	return all
}

// commit makes reserved addresses accessible. The kernel provides the memory on first use.
func commit(b []byte) bool {
	if unix.Mprotect(b, unix.PROT_READ|unix.PROT_WRITE) != nil {
		return false
	}
	hugePagesOf(b).advise(true)
	return true
}

// free releases a reservation.
func free(all []byte) { _ = unix.Munmap(all) }
