//go:build !linux

package vector

import "time"

// threadWait is not supported on systems other than Linux, so waited always returns false.
func threadWait() (waited func() (time.Duration, bool), done func()) {
	return func() (time.Duration, bool) { return 0, false }, func() {}
}
