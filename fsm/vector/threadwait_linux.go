package vector

import (
	"bytes"
	"os"
	"strconv"
	"time"
)

// threadWait returns two functions. The first reports the total time that the calling thread has spent
// waiting on a run queue, or false if the kernel does not keep this statistic. The second closes the file
// from which the statistic is read.
func threadWait() (waited func() (time.Duration, bool), done func()) {
	f, err := os.Open("/proc/thread-self/schedstat")
	if err != nil {
		return func() (time.Duration, bool) { return 0, false }, func() {}
	}
	var buf [64]byte
	return func() (time.Duration, bool) {
		// A read error is caught below, because it leaves too few fields.
		n, _ := f.ReadAt(buf[:], 0)
		fields := bytes.Fields(buf[:n])
		if len(fields) < 2 {
			return 0, false
		}
		ns, err := strconv.ParseInt(string(fields[1]), 10, 64)
		return time.Duration(ns), err == nil
	}, func() { _ = f.Close() }
}
