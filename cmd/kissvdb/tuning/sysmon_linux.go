package tuning

import (
	"os"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/internal/resources"
)

const (
	// sysmonSlack is the timer slack for the Go runtime's monitor thread, sysmon: the kernel is allowed to
	// wake it this much later than requested. Threads that sysmon starts inherit the slack. That does
	// little harm, because Go's timers are no more precise than this anyway.
	sysmonSlack = time.Millisecond
	// spareThreads is the number of extra threads to start in advance, because threads that sysmon starts
	// later inherit its timer slack.
	spareThreads = 16
)

// throttleSysmon makes sysmon, the thread that monitors Go's scheduler, wake up less often. In a process
// that constantly waits for disk and network, sysmon wakes every 20 µs, which accounts for a fifth of a
// write's CPU time on a virtual machine. Goroutines queued behind a blocked system call do not depend on
// sysmon as long as there is an idle P; see addBuilders.
//
// The runtime has no setting for this, and we cannot run code on the sysmon thread. So throttleSysmon
// raises the timer slack of all threads, and then resets it on the threads that run goroutines. It must be
// called while the process is idle. If the kernel refuses, nothing changes.
func throttleSysmon() {
	defaultSlack, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_GET_TIMERSLACK, 0, 0)
	if errno != 0 || os.Getenv("GOMAXPROCS") == "1" {
		return
	}
	_, _, errno = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(sysmonSlack), 0)
	if errno != 0 {
		// AllThreadsSyscall is unsupported with cgo. Fall back to /proc, which requires CAP_SYS_NICE.
		threads, _ := os.ReadDir("/proc/self/task")
		for _, thread := range threads {
			_ = os.WriteFile("/proc/"+thread.Name()+"/timerslack_ns", []byte(strconv.Itoa(int(sysmonSlack))), 0)
		}
	}
	onThreads(resources.Processors()+spareThreads, func() {
		_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, defaultSlack, 0)
	})
}

// onThreads calls do on n distinct OS threads. The runtime reuses its idle threads before it starts new
// threads.
func onThreads(n int, do func()) {
	var busy, done sync.WaitGroup
	busy.Add(n)
	for range n {
		done.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			do()
			busy.Done()
			busy.Wait()
		})
	}
	done.Wait()
}
