package sqlite

import (
	"context"
	"runtime"
	"time"
)

// sliceTime is how long a query runs before it yields to other slow queries. Shorter queries never wait.
const sliceTime = 50 * time.Millisecond

// slowCores returns how many slow queries may run concurrently. One core is reserved for the
// log and for short requests.
func slowCores() int { return max(1, runtime.GOMAXPROCS(0)-1) }

// timeSlice makes long queries take turns on the CPU. After its first sliceTime, a query needs a slot in a
// semaphore to continue, and it gives the slot up again after each further sliceTime.
type timeSlice struct {
	cores chan struct{}
	until time.Time
	held  bool // true while this query holds a slot in the semaphore t.cores
}

// renew waits for the next slice if the current one has expired. It returns false if the
// deadline passes or ctx is done first.
func (t *timeSlice) renew(ctx context.Context, now, deadline time.Time) bool {
	if now.Before(t.until) {
		return true
	}
	t.release()
	timeout := time.NewTimer(deadline.Sub(now))
	defer timeout.Stop()
	select {
	case t.cores <- struct{}{}:
		t.held, t.until = true, time.Now().Add(sliceTime)
		return true
	case <-ctx.Done():
	case <-timeout.C:
	}
	return false
}

// release ends the slice.
func (t *timeSlice) release() {
	if t.held {
		t.held = false
		<-t.cores
	}
}
