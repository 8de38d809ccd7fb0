package tuning

import (
	"os"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"time"
)

const (
	// sysmonSlack is how much longer than it asks for the runtime's monitor may sleep. Go's
	// timers are no more exact than this, so it does little harm to a thread that inherits it.
	sysmonSlack = time.Millisecond
	// spareThreads are started in advance, because those that sysmon starts inherit its slack.
	spareThreads = 16
)

// throttleSysmon makes sysmon, the thread that watches Go's scheduler, wake up less often. In a
// process that keeps waiting for disk and network, it asks for that every 20 µs, which takes a
// fifth of a write's processor time on a virtual machine. Goroutines queued after a blocked system
// call do not depend on it as long as there is an idle P: see addBuilders.
//
// The runtime has no setting for this, and sysmon runs no code of ours. So all threads get a
// timer slack, and those that run goroutines reset it. It must be called while the process
// is idle. Where the system refuses, nothing changes.
func throttleSysmon() {
	defaultSlack, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_GET_TIMERSLACK, 0, 0)
	if errno != 0 || os.Getenv("GOMAXPROCS") == "1" {
		return
	}
	_, _, errno = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(sysmonSlack), 0)
	if errno != 0 {
		threads, _ := os.ReadDir("/proc/self/task") // with cgo there is only this way, which needs CAP_SYS_NICE
		for _, thread := range threads {
			_ = os.WriteFile("/proc/"+thread.Name()+"/timerslack_ns", []byte(strconv.Itoa(int(sysmonSlack))), 0)
		}
	}
	onThreads(runtime.GOMAXPROCS(0)+spareThreads, func() {
		_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, defaultSlack, 0)
	})
}

// onThreads calls do on n different threads. The runtime takes its idle ones first.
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
