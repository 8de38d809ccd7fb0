package admission

import (
	"sync/atomic"
	"testing"
	"time"
)

// One statement can be cheap for most values and slow for a few.
func TestCheapReadsPassExceptionsOfTheirKind(t *testing.T) {
	for name, load := range map[string]struct {
		known                 bool
		cheap, slow, patience time.Duration
	}{
		"slow reads":         {true, ms, time.Second, forever},
		"endless reads":      {true, ms, forever, forever},
		"reads that expire":  {true, ms, forever, 4 * time.Second},
		"an unknown kind":    {false, ms, forever, forever},
		"a kind of mid cost": {true, 30 * ms, forever, forever},
	} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, machineSlots, func(t *testing.T, m *machine) {
				for i := 0; load.known && i < trialSamples; i++ {
					m.read(0, load.cheap, forever)
				}
				m.flood(12, 1, load.slow, load.patience)
				time.Sleep(time.Second)
				m.expectFast(t, 0, load.cheap)
			})
		})
	}
}

func TestFloodedKindKeepsItsShare(t *testing.T) {
	onMachine(t, machineSlots, func(t *testing.T, m *machine) {
		m.read(bystander, ms, forever)
		for range floodReads {
			m.Go(func() { m.read(bystander, forever, forever) })
		}
		m.Go(func() {
			for m.ctx.Err() == nil {
				m.Go(func() { m.read(bystander, ms, forever) })
				time.Sleep(100 * ms)
			}
		})
		time.Sleep(time.Second)
		m.flood(6, 1, 300*ms, forever)
		time.Sleep(30 * time.Second)
		if !m.read(bystander, ms, 3*time.Second) {
			t.Error("a cheap read has starved behind the expensive reads of another kind")
		}
	})
}

func TestCheapReadsDoNotHideAnOverloadOfTheirKind(t *testing.T) {
	onMachine(t, 2, func(t *testing.T, m *machine) {
		const work, possible = 400 * ms, 150
		var served atomic.Int64
		for range 3 * possible {
			m.Go(func() { m.read(0, ms, 2*time.Second) })
			time.Sleep(work / 12)
			m.Go(func() {
				if m.read(0, work, 2*time.Second) {
					served.Add(1)
				}
			})
			time.Sleep(work / 12)
		}
		m.Wait()
		if served.Load() < possible/3 {
			t.Errorf("%d expensive reads were served, but there was time for %d", served.Load(), possible)
		}
	})
}
