package watchdog

import (
	"time"

	"golang.org/x/sys/unix"
)

// ownThreadTime returns the processor time that the calling thread has used.
func ownThreadTime() time.Duration { return clockTime(unix.CLOCK_THREAD_CPUTIME_ID) }

// clockTime reads a clock that the operating system is known to have.
func clockTime(id int32) time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(id, &now)
	return time.Duration(now.Nano())
}
