// Package testenv configures the process of a test binary. Tests start many short-lived nodes,
// which with the defaults spend much of their time in fsync, in page faults, and in waiting for
// timers.
package testenv

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/vector/memory"
)

const (
	// hugeHeap is how much of the heap gets huge pages, as in the program.
	hugeHeap = 256 << 20
	// minMemoryDir is the least free space with which MemoryDir uses a tmpfs.
	minMemoryDir = 4 << 30
)

// Main is a TestMain that calls Setup.
func Main(m *testing.M, testsPerCore int) {
	Setup(testsPerCore)
	m.Run()
}

// Setup tunes the runtime, and changes the defaults of -parallel and of the directory of
// t.TempDir. testsPerCore should be above 1 if the tests mostly wait, as for elections. Setup does
// nothing for benchmarks, nor for fuzzing, which takes -parallel for its workers.
func Setup(testsPerCore int) {
	flag.Parse()
	given := map[string]bool{}
	flag.Visit(func(f *flag.Flag) { given[f.Name] = true })
	if given["test.bench"] || given["test.fuzz"] {
		return
	}
	if !given["test.parallel"] {
		_ = flag.Set("test.parallel", strconv.Itoa(testsPerCore*runtime.GOMAXPROCS(0))) // the value is valid
	}
	if os.Getenv("GOTMPDIR") == "" {
		_ = os.Setenv("GOTMPDIR", MemoryDir()) // the name is valid
	}
	memory.Prepare(hugeHeap)
	ThrottleSysmon()
}

// ThrottleSysmon gives the process's second thread, the monitor of Go's scheduler, a timer slack.
// It wakes up every 20 µs otherwise, which takes a tenth of the CPU time on a virtual machine. This
// needs Linux and CAP_SYS_NICE, and does nothing elsewhere.
func ThrottleSysmon() {
	tasks, err := os.Open("/proc/self/task")
	if err != nil {
		return
	}
	defer tasks.Close()
	if threads, _ := tasks.Readdirnames(2); len(threads) == 2 { // in the order of their starts
		_ = os.WriteFile("/proc/"+threads[1]+"/timerslack_ns", []byte("500000"), 0)
	}
}

// MemoryDir returns a directory for temporary files: TMPDIR if it is set, or else a tmpfs, where
// fsync costs nothing, if there is one that has enough space and permits programs.
func MemoryDir() string {
	const shm, noexec = "/dev/shm", 8 // ST_NOEXEC
	var fs syscall.Statfs_t
	if os.Getenv("TMPDIR") == "" && syscall.Statfs(shm, &fs) == nil &&
		fs.Flags&noexec == 0 && fs.Bavail*uint64(fs.Bsize) >= minMemoryDir {
		return shm
	}
	return os.TempDir()
}
