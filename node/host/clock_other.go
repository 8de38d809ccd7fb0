//go:build !linux

package host

import (
	"time"

	"golang.org/x/sys/unix"
)

// BootID returns "", because the id of the current boot is known only on Linux.
func BootID() string { return "" }

// Uptime returns the time since boot. Setting the system clock does not affect it.
func Uptime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // This clock is always available.
	return time.Duration(t.Nano())
}
