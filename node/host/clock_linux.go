package host

import (
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// BootID returns an id of the current boot of the machine, or "" if it is unknown.
func BootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}

// Uptime returns the time since boot, including sleep. Setting the system clock does not affect it.
func Uptime() time.Duration {
	var t unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) != nil {
		_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // This clock is always available.
	}
	return time.Duration(t.Nano())
}
