package watchdog

import (
	"time"

	"golang.org/x/sys/unix"
)

// threadClock measures the processor time of one thread.
type threadClock struct {
	began  time.Duration // the thread's processor time at the start
	remote remoteClock
}

// startThreadClock starts measuring the calling thread.
func startThreadClock() threadClock {
	return threadClock{began: clockTime(unix.CLOCK_THREAD_CPUTIME_ID), remote: newRemoteClock()}
}

// readOwn returns the processor time since the start. It must be called on the measured thread.
func (c threadClock) readOwn() time.Duration {
	return clockTime(unix.CLOCK_THREAD_CPUTIME_ID) - c.began
}

// clockTime reads a clock that the operating system is known to have.
func clockTime(id int32) time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(id, &now)
	return time.Duration(now.Nano())
}
