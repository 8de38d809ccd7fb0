package memory

import (
	"fmt"
	"math"
	"os"
	"syscall"
)

// AddressSpace returns the limit of this process's address space (RLIMIT_AS), and how much of it
// is in use. limited is false if there is no limit, or the system does not report the use.
func AddressSpace() (limit, used int64, limited bool) {
	var space syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_AS, &space) != nil || space.Cur >= math.MaxInt64 {
		return 0, 0, false
	}
	text, _ := os.ReadFile("/proc/self/statm")
	_, err := fmt.Sscan(string(text), &used)
	return int64(space.Cur), used * int64(os.Getpagesize()), err == nil
}

// CanMap reports whether mapping size more bytes would leave at least half of the process's address space
// limit free. Mappings that are only an optimization check this first, because the Go runtime crashes if no
// addresses are left for its heap.
func CanMap(size int64) bool {
	limit, used, limited := AddressSpace()
	return !limited || used+size <= limit/2
}
