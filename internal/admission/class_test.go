package admission

import (
	"context"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	machineSlots = 3
	bystander    = Kind(1 << 40)
	fastEnough   = 250 * time.Millisecond
	ms           = time.Millisecond
)

// machine simulates a node whose running reads share its processors.
type machine struct {
	*Cores
	sync.WaitGroup
	ctx        context.Context // ends with the test
	processors int64
	running    atomic.Int64
}

// onMachine runs test, ends its callers, and checks that they leave nothing behind.
func onMachine(t *testing.T, processors int64, test func(*testing.T, *machine)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		m := &machine{Cores: NewCores("a test", machineSlots), ctx: ctx, processors: processors}
		test(t, m)
		cancel()
		m.Wait()
		if s := m.Stats(); s.Used != 0 || s.Waiting != 0 {
			t.Errorf("after all reads, %d are running and %d are waiting", s.Used, s.Waiting)
		}
	})
}

// read reports whether a read that needs a processor for the time work succeeds within the caller's patience.
func (m *machine) read(kind Kind, work, patience time.Duration) bool {
	ctx, cancel := context.WithTimeout(m.ctx, patience)
	defer cancel()
	turn, err := m.Enter(ctx, kind)
	if err != nil {
		return false
	}
	defer turn.End()
	const step = 5 * ms
	for ; work > 0 && turn.Err() == nil; work -= step {
		sharers := max(m.running.Add(1), m.processors)
		time.Sleep(min(work, step) * time.Duration(sharers) / time.Duration(m.processors))
		m.running.Add(-1)
	}
	return ctx.Err() == nil
}

// flood starts callers that repeat reads of so many kinds. It returns the counter of their failures.
func (m *machine) flood(callers, kinds int, work, patience time.Duration) *atomic.Int64 {
	var sent, failed atomic.Int64
	for range callers {
		m.Go(func() {
			for m.ctx.Err() == nil {
				if !m.read(Kind(sent.Add(1)%int64(kinds)), work, patience) {
					failed.Add(1)
					time.Sleep(100 * ms)
				}
			}
		})
	}
	return &failed
}

func (m *machine) expectFast(t *testing.T, kind Kind, work time.Duration) {
	t.Helper()
	for i := range 50 {
		if !m.read(kind, work, fastEnough) {
			t.Errorf("read %d of %v has not succeeded within %v", i, work, fastEnough)
			return
		}
		time.Sleep(100 * ms)
	}
}

func TestCheapReadsStayFast(t *testing.T) {
	const allDifferent = 1 << 30
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(minWaiting * WaiterBytes * waitingShare))
	for name, load := range map[string]struct {
		callers, kinds int
		work, patience time.Duration
	}{
		"reports":                  {50, 1, 100 * ms, forever},
		"many kinds":               {200, 30, 100 * ms, forever},
		"unknown kinds":            {200, allDifferent, 100 * ms, forever},
		"impatient callers":        {200, 1, 400 * ms, 2 * time.Second},
		"queries of hours":         {100, 1, forever, forever},
		"unknown queries of hours": {100, allDifferent, forever, forever},
		"many quick kinds":         {1000, 20, 8 * ms, forever},
		"full queue":               {minWaiting + 50, 1, 100 * ms, forever},
		"full of quick reads":      {minWaiting + 50, 1, 8 * ms, forever},
		"full of unknown kinds":    {minWaiting + 100, allDifferent, 100 * ms, forever},
	} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, 2, func(t *testing.T, m *machine) {
				m.read(bystander, ms, forever)
				failed := m.flood(load.callers, load.kinds, load.work, load.patience)
				m.expectFast(t, bystander, ms)
				if load.kinds != allDifferent {
					m.expectFast(t, bystander+1, ms)
				}
				if full := load.callers > minWaiting; load.patience == forever && full != (failed.Load() > 0) {
					t.Errorf("%d reads of %d patient callers have failed", failed.Load(), load.callers)
				}
			})
		})
	}
}

func TestSlowExceptionsKeepAKindCheap(t *testing.T) {
	onMachine(t, 2, func(t *testing.T, m *machine) {
		m.flood(50, 1, 100*ms, forever)
		m.read(bystander, 80*ms, forever) // The first read builds an index.
		m.expectFast(t, bystander, ms)
		m.read(bystander, 80*ms, forever)
		m.read(bystander, 80*ms, forever)
		m.expectFast(t, bystander, ms)
	})
}

func TestCheapKindTurnsExpensive(t *testing.T) {
	onMachine(t, 2, func(t *testing.T, m *machine) {
		m.read(0, ms, forever)
		m.read(bystander, ms, forever)
		m.flood(100, 1, forever, forever)
		m.expectFast(t, bystander, ms)
	})
}

// slowDown starts a flood, and then makes cheap kinds expensive, as a dropped index does. The callers of each kind
// arrive at the given interval. The kind bystander stays cheap.
func (m *machine) slowDown(kinds Kind, interval time.Duration) {
	for i := range kinds + 1 {
		m.read(bystander+i, ms, forever)
	}
	m.flood(100, 100, forever, forever)
	time.Sleep(5 * time.Second)
	for i := range kinds {
		for range 30 {
			m.Go(func() { m.read(bystander+1+i, forever, forever) })
			time.Sleep(interval)
		}
		time.Sleep(time.Second)
	}
}

// Callers that arrive together fill the slots only once, so there is room for twice as many kinds.
func TestCheapKindsTurnExpensiveBesideAFlood(t *testing.T) {
	for _, slots := range []int{2, 3, 16} {
		for interval, kinds := range map[time.Duration]Kind{0: 8, ms: 4} {
			onMachine(t, int64(slots), func(t *testing.T, m *machine) {
				m.Cores = NewCores("a test", slots)
				m.slowDown(kinds, interval)
				m.expectFast(t, bystander, ms)
			})
		}
	}
}

func TestSlowedReadsFitIntoASmallNode(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(512 << 20))
	const slots, want = 16, 54
	onMachine(t, slots, func(t *testing.T, m *machine) {
		m.Cores = NewCores("a test", slots)
		m.slowDown(8, ms)
		m.Cores.mu.Lock()
		defer m.Cores.mu.Unlock()
		if m.long != want {
			t.Errorf("%d reads run without a slot, want %d", m.long, want)
		}
	})
}

func TestExpensiveKindsDisplaceNoCheapKind(t *testing.T) {
	onMachine(t, 2, func(t *testing.T, m *machine) {
		m.read(bystander, ms, forever)
		for kind := range Kind(4 * keptFlows) {
			m.read(kind, quickCost+ms, forever)
		}
		if flows := m.flows.byKind; flows[bystander] == nil || len(flows) > 3*keptFlows {
			t.Errorf("%d flows are remembered, and the cheap one is %v", len(flows), flows[bystander])
		}
	})
}

func TestImpatientOverloadKeepsCapacity(t *testing.T) {
	for name, load := range map[string]struct {
		processors int64
		kinds      int
		work       time.Duration
		bystanders bool
	}{
		"one processor":      {1, 1, 400 * ms, false},
		"half a processor":   {1, 1, 800 * ms, false},
		"two processors":     {2, 1, 400 * ms, false},
		"several kinds":      {2, 10, 400 * ms, false},
		"unknown kinds":      {2, 1 << 30, 400 * ms, false},
		"medium":             {2, 1, 100 * ms, false},
		"beside cheap reads": {2, 1, 10 * ms, true},
	} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, load.processors, func(t *testing.T, m *machine) {
				duration := max(20*time.Second, 50*load.work)
				possible := load.processors * int64(duration/load.work)
				var served atomic.Int64
				for i := range 3 * int(possible) {
					m.Go(func() {
						for j := 0; load.bystanders && j < 5; j++ {
							m.read(bystander, 0, forever)
						}
						if m.read(Kind(i%load.kinds), load.work, 2*time.Second) {
							served.Add(1)
						}
					})
					time.Sleep(duration / time.Duration(3*possible))
				}
				m.Wait()
				t.Logf("%d reads were served, and there was time for %d", served.Load(), possible)
				if served.Load() < possible*8/10 {
					t.Error("less than 80 % of the capacity has succeeded")
				}
				// The last callers may leave a node that has free slots.
				s, lost := m.Stats(), 3*possible-served.Load()
				if int64(s.Abandoned+s.Refused) < lost-machineSlots {
					t.Errorf("%d reads have failed, but the statistics are %+v", lost, s)
				}
			})
		})
	}
}

func TestPatientCallersOutlastImpatientOnes(t *testing.T) {
	onMachine(t, 2, func(t *testing.T, m *machine) {
		m.flood(50, 1, 400*ms, 2*time.Second)
		for i := range Kind(10) {
			if !m.read(i%2, 400*ms, 10*time.Second) {
				t.Errorf("patient read %d has failed", i)
			}
		}
	})
}

func TestExpensiveReadsGetTheirTurn(t *testing.T) {
	for name, load := range map[string]struct {
		callers, kinds int
		work           time.Duration
		kind           Kind
	}{
		"beside hours":               {100, 1, forever, bystander},
		"beside hours of many kinds": {30, 30, forever, bystander},
		"beside hours of its kind":   {8, 1, forever, 0},
		"beside cheaper reads":       {50, 5, 250 * ms, bystander},
	} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, machineSlots, func(t *testing.T, m *machine) {
				m.flood(load.callers, load.kinds, load.work, forever)
				for i := range 5 {
					time.Sleep(5 * time.Second)
					if !m.read(load.kind, time.Second, 20*time.Second) {
						t.Errorf("read %d of one second has failed", i)
					}
				}
			})
		})
	}
}

func TestReadKeepsASlotThatNobodyNeeds(t *testing.T) {
	onMachine(t, 2, func(t *testing.T, m *machine) {
		const cheap, mixed, unknown = bystander, bystander + 1, bystander + 2
		m.read(cheap, ms, forever)
		m.read(mixed, ms, forever)
		m.flood(30, 30, forever, forever)
		time.Sleep(time.Second)
		m.Go(func() {
			for m.read(cheap, ms, forever) {
				time.Sleep(20 * ms)
			}
		})
		for name, kind := range map[string]Kind{"a cheap": mixed, "an unknown": unknown} {
			if !m.read(kind, 300*ms, 2*time.Second) {
				t.Errorf("an expensive read of %s kind has failed beside long reads", name)
			}
		}
	})
}

func TestFlowDoesNotWaitForItsSlotsInAnotherClass(t *testing.T) {
	onMachine(t, machineSlots, func(t *testing.T, m *machine) {
		m.read(0, 100*ms, forever)
		m.read(0, 100*ms, forever)
		m.flood(machineSlots-1, 1, forever, forever)
		synctest.Wait()
		m.read(0, ms, forever)
		m.flood(1, 1, forever, forever)
		time.Sleep(time.Minute)
		m.expectFast(t, 0, ms)
	})
}

func TestLeavingCountsOnlyIfAllSlotsAreBusy(t *testing.T) {
	for callers, want := range map[int]uint64{1: 0, machineSlots - 1: 0, machineSlots: machineSlots, 20: 20} {
		onMachine(t, 2, func(t *testing.T, m *machine) {
			for range callers {
				m.Go(func() { m.read(0, forever, 5*time.Second) })
			}
			m.Wait()
			if got := m.Stats().Abandoned; got != want {
				t.Errorf("%d of %d callers count as abandoned, want %d", got, callers, want)
			}
		})
	}
}
