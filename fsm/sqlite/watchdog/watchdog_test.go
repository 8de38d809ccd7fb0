package watchdog

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestHaltsAComputationAfterItsGrace(t *testing.T) {
	t.Parallel()
	const limit, grace = 30 * time.Millisecond, 50 * time.Millisecond
	var halted atomic.Bool
	w := Start(Config{
		IsDue: func(used time.Duration) bool { return used > limit },
		Grace: grace,
		Halt:  func() { halted.Store(true) },
	})
	for i := 0; !halted.Load(); i++ {
		if i%100_000 == 0 {
			w.Yield() // The goroutine may continue on another thread.
		}
	}
	<-w.Done()
	if used := w.Stop(); !w.IsDue() || used < limit+grace || used > time.Second {
		t.Errorf("the computation was halted after %v of processor time", used)
	}
}

// The thread's clock is real in this test, and only the waits are simulated.
func TestWaitsDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var checks atomic.Int64
		w := Start(Config{
			IsDue: func(time.Duration) bool { return checks.Add(1) == 3 },
			Grace: time.Second,
			Halt:  func() { t.Error("a computation that only waits was halted") },
		})
		w.Pause()
		<-w.Done()
		<-time.After(time.Minute)
		w.Resume()
		if used := w.Stop(); used > time.Second || checks.Load() != 3 {
			t.Errorf("the waits have counted as %v, and IsDue was called %d times", used, checks.Load())
		}
	})
}
