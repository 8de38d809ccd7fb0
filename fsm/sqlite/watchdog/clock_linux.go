package watchdog

import (
	"time"

	"golang.org/x/sys/unix"
)

// threadClock is the id by which any thread can read the processor time of one thread.
type threadClock int32

// currentThreadClock returns the clock of the calling thread, as pthread_getcpuclockid does.
func currentThreadClock() threadClock {
	const schedulerTime, ofThread = 2, 4
	return threadClock(^unix.Gettid()<<3 | ofThread | schedulerTime)
}

// read returns what ownThreadTime would return on the measured thread.
func (c threadClock) read() time.Duration { return clockTime(int32(c)) }
