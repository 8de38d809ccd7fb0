package vector

import (
	"bytes"
	"os"
	"strconv"
	"time"
)

// threadWait returns a function that reports how long the calling thread has waited on a run
// queue, and one that releases it. The first returns false if the kernel does not keep this
// statistic.
func threadWait() (waited func() (time.Duration, bool), done func()) {
	f, err := os.Open("/proc/thread-self/schedstat")
	if err != nil {
		return func() (time.Duration, bool) { return 0, false }, func() {}
	}
	var buf [64]byte
	return func() (time.Duration, bool) {
		n, _ := f.ReadAt(buf[:], 0) // after an error, there are too few fields
		fields := bytes.Fields(buf[:n])
		if len(fields) < 2 {
			return 0, false
		}
		ns, err := strconv.ParseInt(string(fields[1]), 10, 64)
		return time.Duration(ns), err == nil
	}, func() { _ = f.Close() }
}
