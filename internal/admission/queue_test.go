package admission

import (
	"context"
	"runtime/debug"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// All tests run in simulated time. A server has testSlots slots, and each request takes serviceTime.
const (
	testSlots   = 4
	serviceTime = 40 * time.Millisecond
	capacity    = int(testSlots * time.Second / serviceTime) // requests per second
	forever     = time.Hour
)

// tally counts what has happened to a group of callers.
type tally struct {
	mu                    sync.Mutex
	served, refused, left int
	soonestRefusal        time.Duration
	slowest               time.Duration // the longest time until a caller was served
}

// call sends one request to q, from a caller that leaves after the given time.
func (c *tally) call(q *Queue, patience time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	began := time.Now()
	g, err := q.Acquire(ctx, 1)
	if err == nil {
		time.Sleep(serviceTime)
		g.Release()
	}
	took := time.Since(began)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		c.left++
	case err == nil:
		c.served++
		c.slowest = max(c.slowest, took)
	default:
		if c.refused++; c.refused == 1 || took < c.soonestRefusal {
			c.soonestRefusal = took
		}
	}
}

// offer starts requests at a fixed rate, and returns when the last request has started. The callers take their
// patience from the given list in turn.
func (c *tally) offer(wg *sync.WaitGroup, q *Queue, rate int, d time.Duration, patience ...time.Duration) {
	for i := range rate * int(d/time.Second) {
		wg.Go(func() { c.call(q, patience[i%len(patience)]) })
		time.Sleep(time.Second / time.Duration(rate))
	}
}

// loop starts n callers, each of which repeats its request for the given time.
func (c *tally) loop(wg *sync.WaitGroup, q *Queue, n int, d, patience time.Duration) {
	end := time.Now().Add(d)
	for range n {
		wg.Go(func() {
			for time.Now().Before(end) {
				c.call(q, patience)
			}
		})
	}
}

// simulate runs test with a new queue, and checks that the queue is empty when all callers have returned.
func simulate(t *testing.T, test func(t *testing.T, q *Queue, wg *sync.WaitGroup)) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue("a test", testSlots)
		var wg sync.WaitGroup
		test(t, q, &wg)
		wg.Wait()
		if s := q.Stats(); s.Used != 0 || s.Waiting != 0 {
			t.Errorf("after all requests, %d slots are in use and %d callers wait", s.Used, s.Waiting)
		}
	})
}

func TestOverloadKeepsCapacity(t *testing.T) {
	const seconds = 40
	for name, load := range map[string]struct {
		rate     int
		patience []time.Duration
	}{
		"slight":          {capacity * 6 / 5, []time.Duration{3 * time.Second}},
		"fourfold":        {capacity * 4, []time.Duration{3 * time.Second}},
		"tenfold":         {capacity * 10, []time.Duration{time.Second}},
		"little patience": {capacity * 4, []time.Duration{200 * time.Millisecond}},
		"much patience":   {capacity * 4, []time.Duration{15 * time.Second}},
		"two kinds":       {capacity * 4, []time.Duration{time.Second, 3 * time.Second}},
		"two far kinds":   {capacity * 4, []time.Duration{100 * time.Millisecond, 5 * time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
				var c tally
				c.offer(wg, q, load.rate, seconds*time.Second, load.patience...)
				c.mu.Lock()
				served := c.served
				c.mu.Unlock()
				wg.Wait()
				t.Logf("%d served during the load, %d refused, %d left", served, c.refused, c.left)
				if want := capacity * seconds * 95 / 100; served < want {
					t.Errorf("%d requests were served, want at least %d", served, want)
				}
				if c.refused > 0 && c.soonestRefusal < MinWait {
					t.Errorf("a caller was refused after only %v", c.soonestRefusal)
				}
				if s := q.Stats(); s.Refused != uint64(c.refused) {
					t.Errorf("the queue has counted %d refusals, but %d callers were refused", s.Refused, c.refused)
				}
			})
		})
	}
}

func TestOverloadRefusesEarlyAndRecovers(t *testing.T) {
	for d := 7 * time.Second; d < 17*time.Second; d += time.Second {
		simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
			var burst, probe, patient tally
			burst.offer(wg, q, 4*capacity, d, 3*time.Second)
			time.Sleep(time.Second)
			probe.call(q, 3*time.Second)
			if probe.served != 1 || probe.slowest > 600*time.Millisecond {
				t.Errorf("a second after a load of %v, a request took %v (served: %d)", d, probe.slowest, probe.served)
			}
			patient.loop(wg, q, 1000, 10*time.Second, forever)
			wg.Wait()
			if burst.refused < burst.left/2 {
				t.Errorf("%d callers were refused, but %d had to wait until they gave up", burst.refused, burst.left)
			}
			if patient.refused > 0 {
				t.Errorf("%d patient callers were refused after an overload of %v", patient.refused, d)
			}
		})
	}
}

func TestPatientCallersAreNotRefused(t *testing.T) {
	simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
		var patient, few tally
		patient.loop(wg, q, 1000, 30*time.Second, forever)
		few.loop(wg, q, 60, 30*time.Second, 2*time.Second) // These callers all leave at the same moments.
		wg.Wait()
		if patient.refused > 0 || few.left == 0 {
			t.Errorf("%d patient callers were refused while %d others gave up", patient.refused, few.left)
		}
		if fair := 1100 * time.Second / time.Duration(capacity); patient.slowest > fair {
			t.Errorf("a patient caller waited for %v, want at most %v", patient.slowest, fair)
		}
	})
}

func TestSmallBurstCausesNoRefusals(t *testing.T) {
	simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
		var patient, burst tally
		blocker := q.Take(testSlots)
		patient.loop(wg, q, 1000, time.Nanosecond, forever)
		burst.loop(wg, q, 200, time.Nanosecond, time.Second)
		time.Sleep(1500 * time.Millisecond)
		blocker.Release()
		wg.Wait()
		if patient.served != 1000 {
			t.Errorf("%d of 1000 patient callers were served after %d others had left", patient.served, burst.left)
		}
	})
}

func TestPatientCallersDoNotStarve(t *testing.T) {
	simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
		var burst tally
		for range 20 {
			wg.Go(func() {
				for end := time.Now().Add(20 * time.Second); time.Now().Before(end); {
					began := time.Now()
					g, err := q.Await(t.Context(), 1)
					if waited := time.Since(began); err != nil || waited > 4*time.Second {
						t.Errorf("a patient caller waited for %v, with the error %v", waited, err)
					}
					g.Release()
					time.Sleep(serviceTime)
				}
			})
		}
		burst.offer(wg, q, 4*capacity, 30*time.Second, 3*time.Second)
	})
}

// A load that the queue can carry in the order of arrival must not keep the changed order alive.
func TestOrderOfArrivalReturns(t *testing.T) {
	simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
		var burst, during, after tally
		burst.offer(wg, q, 4*capacity, 10*time.Second, 3*time.Second)
		during.loop(wg, q, 2*capacity, 20*time.Second, 3*time.Second)
		time.Sleep(20 * time.Second)
		after.loop(wg, q, 2*capacity, 10*time.Second, 4*time.Second)
		wg.Wait()
		if q.patience.isShort(time.Now()) || after.refused+after.left > 0 {
			t.Errorf("long after the overload, %d callers were refused and %d gave up", after.refused, after.left)
		}
	})
}

// A node cannot see that a client has left while the client's body is unread.
func TestUnnoticedDepartures(t *testing.T) {
	simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
		const seconds = 60
		var c tally
		for range 4 * capacity * seconds {
			wg.Go(func() {
				ctx, cancel := context.WithCancel(context.Background())
				defer cancel()
				leaves := time.Now().Add(3 * time.Second)
				g, err := q.Acquire(ctx, 1)
				if err != nil {
					return
				}
				defer g.Release()
				if time.Sleep(min(serviceTime, time.Until(leaves))); !time.Now().Before(leaves) {
					cancel()
					return
				}
				c.mu.Lock()
				defer c.mu.Unlock()
				c.served++
			})
			time.Sleep(time.Second / time.Duration(4*capacity))
		}
		wg.Wait()
		if want := capacity * seconds * 95 / 100; c.served < want {
			t.Errorf("%d requests were served, want at least %d", c.served, want)
		}
	})
}

func TestExcusedWaitersAreNotRefused(t *testing.T) {
	simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
		var c tally
		blocker := q.Take(testSlots)
		for range 100 {
			for range 20 {
				wg.Go(func() { c.call(q, 3*time.Second) })
			}
			time.Sleep(100 * time.Millisecond)
			q.Excuse()
		}
		blocker.Release()
		wg.Wait()
		if c.refused > 0 || c.left == 0 {
			t.Errorf("%d excused callers were refused, and %d gave up", c.refused, c.left)
		}
	})
}

func TestFullQueue(t *testing.T) {
	simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
		var c tally
		blocker := q.Take(testSlots)
		for range maxWaiting + 1 {
			wg.Go(func() { c.call(q, forever) })
		}
		time.Sleep(MinWait)
		if _, err := q.Acquire(t.Context(), 1); !fault.Is(err, fault.Overloaded) {
			t.Errorf("a full queue returned the error %v, want a refusal", err)
		}
		blocker.Release()
		wg.Wait()
		if c.served != maxWaiting+1 {
			t.Errorf("%d of the %d callers that arrived together were served", c.served, maxWaiting+1)
		}
	})
}

func TestQueueOfASmallNodeIsShorter(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(512 << 20))
	simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
		var c tally
		blocker := q.Take(testSlots)
		c.offer(wg, q, 1000, 3*time.Second, forever)
		blocker.Release()
		wg.Wait()
		if want := 64 << 20 / WaiterBytes; c.served != want {
			t.Errorf("the queue has held %d callers, want %d", c.served, want)
		}
	})
}

func TestWeights(t *testing.T) {
	simulate(t, func(t *testing.T, q *Queue, wg *sync.WaitGroup) {
		expect := func(when string, used int64, waiting int) {
			t.Helper()
			synctest.Wait()
			if s := q.Stats(); s.Used != used || s.Waiting != waiting {
				t.Fatalf("%s, %d are used and %d callers wait, want %d and %d", when, s.Used, s.Waiting, used, waiting)
			}
		}
		first := q.TryAcquire(3)
		var huge, small *Grant
		wg.Go(func() { huge, _ = q.Acquire(t.Context(), 10*testSlots) })
		expect("behind another grant", 3, 1)
		wg.Go(func() { small, _ = q.Acquire(t.Context(), 1) })
		expect("behind a larger waiter", 3, 2)
		first.Release()
		first.Release()
		expect("after the release", 10*testSlots, 1)
		huge.Resize(testSlots)
		expect("at the capacity", testSlots, 1)
		q.SetCapacity(testSlots + 1)
		expect("with a higher capacity", testSlots+1, 0)
		huge.Release()
		small.Release()
	})
}
