// Package testenv configures the process of a test binary. Tests start many short-lived nodes,
// which with the defaults spend much of their time in fsync, in page faults, and in waiting for
// timers.
package testenv

import (
	"flag"
	"math"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
)

const (
	// hugeHeap is the number of bytes of the heap that are backed by huge pages, as in the kissvdb binary.
	hugeHeap = 256 << 20
	// ballastBytes is the size of an unused allocation that counts as live heap. It lets at least as much
	// garbage accumulate between two collections, without multiplying large heaps as a high GOGC would.
	ballastBytes = 96 << 20
	// minMemoryDir is the free space that a tmpfs must have for MemoryDir to use it.
	minMemoryDir = 4 << 30
)

// Main is a TestMain that calls Setup.
func Main(m *testing.M, testsPerCore int) {
	Setup(testsPerCore)
	m.Run()
}

// Setup tunes the runtime, and changes the default of -parallel and the directory of t.TempDir.
// testsPerCore should be above 1 if the tests mostly wait, for example for elections. Setup does nothing
// for benchmarks or for fuzzing, where -parallel sets the number of workers.
func Setup(testsPerCore int) {
	flag.Parse()
	given := map[string]bool{}
	flag.Visit(func(f *flag.Flag) { given[f.Name] = true })
	if given["test.bench"] || given["test.fuzz"] {
		return
	}
	if !given["test.parallel"] {
		_ = flag.Set("test.parallel", strconv.Itoa(testsPerCore*runtime.GOMAXPROCS(0))) // The value is valid.
	}
	if os.Getenv("GOTMPDIR") == "" {
		_ = os.Setenv("GOTMPDIR", MemoryDir()) // This cannot fail for a valid variable name.
	}
	TuneRuntime()
}

// TuneRuntime reduces the CPU time that the process spends on garbage collection, page faults and sysmon.
func TuneRuntime() {
	ballast := make([]byte, ballastBytes)
	// The timer never fires. It only keeps the ballast reachable.
	time.AfterFunc(math.MaxInt64, func() { runtime.KeepAlive(ballast) })
	memory.Prepare(hugeHeap)
	ThrottleSysmon()
}

// ThrottleSysmon increases the timer slack of sysmon, the Go scheduler's monitor, which is the second
// thread of the process. By default sysmon wakes up every 20 µs, which takes a tenth of the CPU time on a
// virtual machine. ThrottleSysmon has an effect only on Linux with CAP_SYS_NICE.
func ThrottleSysmon() {
	tasks, err := os.Open("/proc/self/task")
	if err != nil {
		return
	}
	defer tasks.Close()
	if threads, _ := tasks.Readdirnames(2); len(threads) == 2 { // Threads are listed in order of creation.
		_ = os.WriteFile("/proc/"+threads[1]+"/timerslack_ns", []byte("500000"), 0)
	}
}

// MemoryDir returns a directory for temporary files. Unless TMPDIR is set, it prefers the tmpfs at
// /dev/shm, where fsync costs nothing, provided that it has enough space and is not mounted noexec.
func MemoryDir() string {
	const shm, noexec = "/dev/shm", 8 // noexec is the ST_NOEXEC flag of statfs.
	var fs syscall.Statfs_t
	if os.Getenv("TMPDIR") == "" && syscall.Statfs(shm, &fs) == nil &&
		fs.Flags&noexec == 0 && fs.Bavail*uint64(fs.Bsize) >= minMemoryDir {
		return shm
	}
	return os.TempDir()
}
