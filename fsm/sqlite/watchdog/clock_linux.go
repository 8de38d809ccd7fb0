package watchdog

import (
	"time"

	"golang.org/x/sys/unix"
)

// remoteClock is the id by which any thread can read the processor time of one thread.
type remoteClock int32

// newRemoteClock returns the clock of the calling thread, as pthread_getcpuclockid does.
func newRemoteClock() remoteClock {
	const schedulerTime, ofThread = 2, 4
	return remoteClock(^unix.Gettid()<<3 | ofThread | schedulerTime)
}

// read is like readOwn, but may be called on any thread.
func (c threadClock) read() time.Duration { return clockTime(int32(c.remote)) - c.began }
