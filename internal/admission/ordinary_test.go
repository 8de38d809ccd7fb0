package admission

import (
	"sync"
	"testing"
	"time"
)

const (
	// unnoticed is how long a read of a millisecond may take under an ordinary load.
	unnoticed = 50 * ms
	// requestTimeout is the default of REQUEST_TIMEOUT_SECS.
	requestTimeout = 30 * time.Second
)

// learn runs reads until all samples of their kind have the given cost.
func (m *machine) learn(kind Kind, work time.Duration) {
	for range len(flow{}.samples) {
		m.read(kind, work, forever)
	}
}

// expectPassing starts a read of each of the given kinds, and a read of a millisecond of the kind bystander after the
// delay. That read must not wait for the others, which must still make full use of the processors.
func (m *machine) expectPassing(t *testing.T, kinds []Kind, work, delay time.Duration) {
	t.Helper()
	limit := time.Duration(len(kinds))*work/time.Duration(m.processors) + work
	var reads sync.WaitGroup
	defer reads.Wait()
	for _, kind := range kinds {
		reads.Go(func() {
			if !m.read(kind, work, limit) {
				t.Errorf("a read of %v has not succeeded within %v", work, limit)
			}
		})
	}
	time.Sleep(delay)
	began := time.Now()
	if !m.read(bystander, ms, forever) || time.Since(began) > unnoticed {
		t.Errorf("%v after reads of %v began, a cheap read has failed or has taken %v", delay, work, time.Since(began))
	}
}

// The cheap read has a statement that has so far run only for a big customer.
func TestCheapReadPassesADashboard(t *testing.T) {
	for name, load := range map[string]struct {
		panels     []Kind
		known      bool
		panel, big time.Duration
	}{
		"six statements":           {[]Kind{0, 1, 2, 3, 4, 5}, true, 800 * ms, 300 * ms},
		"one statement":            {make([]Kind, 6), true, 800 * ms, 300 * ms},
		"six unknown statements":   {[]Kind{0, 1, 2, 3, 4, 5}, false, 800 * ms, 300 * ms},
		"one unknown statement":    {make([]Kind, 6), false, 800 * ms, 300 * ms},
		"twenty panels":            {make([]Kind, 20), true, 800 * ms, 300 * ms},
		"statements of a mid cost": {[]Kind{0, 1, 2, 3, 4, 5}, true, 150 * ms, 50 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			for _, delay := range []time.Duration{ms, 100 * ms, 500 * ms, 1500 * ms} {
				onMachine(t, 2, func(t *testing.T, m *machine) {
					for i := 0; load.known && i < len(load.panels); i++ {
						m.learn(load.panels[i], load.panel)
					}
					m.learn(bystander, load.big)
					m.expectPassing(t, load.panels, load.panel, delay)
				})
			}
		})
	}
}

func TestOneStatementForBigAndSmallCustomers(t *testing.T) {
	for name, kind := range map[string]Kind{"beside big customers": bystander, "beside reads of their cost": 0} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, 2, func(t *testing.T, m *machine) {
				m.read(bystander, ms, forever)
				for _, big := range []time.Duration{100 * ms, 300 * ms, 3 * time.Second} {
					m.learn(bystander, big)
					m.learn(kind, big)
					m.expectPassing(t, []Kind{kind, kind, kind, kind, kind, kind}, big, 10*ms)
				}
			})
		})
	}
}

// A report must get enough of the processors to finish before its request times out.
func TestReportBesideWebTraffic(t *testing.T) {
	const connections, report = 12, 3 * time.Second
	for name, pages := range map[string][]time.Duration{
		"quick pages": {ms, 5 * ms},
		"mixed pages": {ms, 5 * ms, 50 * ms, 300 * ms},
		"slow pages":  {250 * ms, 600 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, 2, func(t *testing.T, m *machine) {
				for i := range connections {
					work := pages[i%len(pages)]
					m.Go(func() {
						for m.read(Kind(work), work, fastEnough+2*connections*work) {
						}
						if m.ctx.Err() == nil {
							t.Errorf("a page of %v has failed", work)
						}
					})
				}
				for i := range 5 {
					began := time.Now()
					if !m.read(bystander, report, requestTimeout) {
						t.Errorf("report %d has failed", i)
					}
					t.Logf("report %d has taken %v", i, time.Since(began))
				}
			})
		})
	}
}
