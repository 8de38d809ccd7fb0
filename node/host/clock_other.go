//go:build !linux

package host

import (
	"time"

	"golang.org/x/sys/unix"
)

// BootID returns an id of the current boot of the machine; empty = unknown.
func BootID() string { return "" }

// Uptime returns the time since boot. It cannot be set.
func Uptime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // always available
	return time.Duration(t.Nano())
}
