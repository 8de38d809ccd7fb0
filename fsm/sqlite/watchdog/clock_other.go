//go:build !linux

package watchdog

import "time"

// threadClock estimates the processor time of one thread, which this system lets no other thread read without cgo.
type threadClock struct {
	used time.Duration // the processor time at that moment
	at   time.Time
}

func currentThreadClock() threadClock { return threadClock{used: ownThreadTime(), at: time.Now()} }

// read returns an upper bound of what ownThreadTime would return on the measured thread. The error lasts only until the
// next Watchdog.Pause.
func (c threadClock) read() time.Duration { return c.used + time.Since(c.at) }
