package admission

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// compute simulates CPU-bound work of the given duration, which is also its kind. It returns false if the request is
// refused or canceled.
func compute(ctx context.Context, c *Cores, work time.Duration) bool {
	turn, err := c.Enter(ctx, Kind(work))
	if err != nil {
		return false
	}
	defer turn.End()
	for ; work > 0 && turn.Err() == nil; work -= time.Millisecond {
		time.Sleep(time.Millisecond)
	}
	return ctx.Err() == nil
}

func TestLongRequestsMakeWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots, long, work = 3, 12, 2 * time.Second
		c := NewCores("a test", slots)
		began := time.Now()
		var wg sync.WaitGroup
		for range long {
			wg.Go(func() { compute(t.Context(), c, work) })
		}
		for range 20 {
			time.Sleep(100 * time.Millisecond)
			asked := time.Now()
			if !compute(t.Context(), c, time.Millisecond) || time.Since(asked) > 250*time.Millisecond {
				t.Errorf("a short request has failed or has taken %v beside %d long requests", time.Since(asked), long)
			}
		}
		wg.Wait()
		// At least ten requests are long, and share the running time of the slots.
		if took := time.Since(began); took < (long-slots)*work/slots*9/10 || took > long*work/slots*11/10 {
			t.Errorf("%d requests of %v have taken %v in %d slots", long, work, took, slots)
		}
		if s := c.Stats(); s.Used != 0 {
			t.Errorf("%d requests are still counted as running", s.Used)
		}
	})
}

func TestBlockedRequestsMakeWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCores("a test", 2)
		for range 4 {
			turn, err := c.Enter(t.Context(), 0)
			if err != nil {
				t.Fatal(err)
			}
			defer turn.End()
		}
		began := time.Now()
		if !compute(t.Context(), c, time.Second) || time.Since(began) > 1100*time.Millisecond {
			t.Errorf("a request of one second has failed or has taken %v beside blocked requests", time.Since(began))
		}
	})
}

func TestOverloadOfSlowRequests(t *testing.T) {
	for _, work := range []time.Duration{15 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			const slots, duration = 3, 20 * time.Second
			c := NewCores("a test", slots)
			var wg sync.WaitGroup
			var served atomic.Int64
			for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(work / (8 * slots)) {
				wg.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
					defer cancel()
					if compute(ctx, c, work) {
						served.Add(1)
					}
				})
			}
			wg.Wait()
			want := int64(slots * duration / work)
			if served.Load() < want*8/10 {
				t.Errorf("%d requests of %v were served, but there was time for %d", served.Load(), work, want)
			}
		})
	}
}

// Requests that are long only because so many run at once must not keep starting while few of them finish.
func TestFloodStaysInTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots = 3
		c := NewCores("a test", slots)
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() { compute(t.Context(), c, 500*time.Millisecond) })
		}
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			if running := c.Stats().Used; running > 2*slots {
				t.Errorf("%d requests of a flood run at once", running)
				break
			}
		}
		wg.Wait()
	})
}

func TestLongRequestsMakeWayWhileCallersGiveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCores("a test", 3)
		var wg sync.WaitGroup
		for range 14 {
			wg.Go(func() { compute(t.Context(), c, 5*time.Second) })
		}
		for range 10 {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				defer cancel()
				compute(ctx, c, time.Second)
			})
		}
		time.Sleep(50 * time.Millisecond)
		asked := time.Now()
		if !compute(t.Context(), c, time.Millisecond) || time.Since(asked) > time.Second {
			t.Errorf("a short request has failed or has taken %v", time.Since(asked))
		}
		wg.Wait()
	})
}

func TestWaitingForAClientIsNotCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCores("a test", 3)
		began := time.Now()
		var wg sync.WaitGroup
		for range 12 {
			wg.Go(func() {
				turn, _ := c.Enter(t.Context(), 0)
				for i := 0; i < 50 && turn.Err() == nil; i++ {
					turn.End()
					time.Sleep(20 * time.Millisecond)
				}
			})
		}
		wg.Wait()
		if took := time.Since(began); took > time.Second {
			t.Errorf("streams that only wait for their clients for one second have taken %v", took)
		}
	})
}
