//go:build !linux

package watchdog

import "time"

// remoteClock is the moment at which the measurement began. This system has no portable way to read the processor time
// of another thread.
type remoteClock struct{ time.Time }

func newRemoteClock() remoteClock { return remoteClock{time.Now()} }

// read returns an upper bound of readOwn, and may be called on any thread. The error lasts only until the next
// Watchdog.Pause.
func (c threadClock) read() time.Duration { return time.Since(c.remote.Time) }
