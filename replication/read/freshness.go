package read

import (
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// A node cannot tell from its own state whether it is behind: without messages, an idle cluster and a broken link
// look the same. It therefore fetches a read index at regular intervals, and notes when it asked. Once it has applied
// the log up to that index, it has everything that was committed at that time. This one measurement covers every
// cause of a delay, and works with leaders of all releases.

// Never is the Age of a node that has not been up to date since it started. At 31 years, it exceeds every real age,
// and its value in milliseconds is still safe to convert in any client.
const Never = 1e12 * time.Millisecond

const (
	// probesPerBound is how many read indexes a node fetches during Config.StaleAfter.
	probesPerBound = 10
	// maxProbes limits how many read indexes wait to be applied. Probes continue while earlier probes wait, or else
	// a node that lags by a constant delay would appear to lag by twice that delay.
	maxProbes = 64
)

// A moment is a reading of both the Go runtime's clocks and Config.Steady.
type moment struct {
	time   time.Time
	steady time.Duration
}

// A probe is a read index, and a moment before it was requested.
type probe struct {
	index uint64
	asked moment
}

// freshness holds the latest moment at which this node is known to have been up to date.
type freshness struct {
	steady   func() time.Duration
	upToDate atomic.Pointer[moment] // nil until the node first catches up
}

func (f *freshness) now() moment { return moment{time.Now(), f.steady()} }

// confirm records that this node has applied everything that was committed at the given moment.
func (f *freshness) confirm(at moment) {
	for {
		latest := f.upToDate.Load()
		if latest != nil && !at.time.After(latest.time) {
			return
		}
		if f.upToDate.CompareAndSwap(latest, &at) {
			return
		}
	}
}

// age returns the time since the latest confirmed moment, or Never.
func (f *freshness) age() time.Duration {
	at := f.upToDate.Load()
	if at == nil {
		return Never
	}
	// The runtime's monotonic clock is cheap enough for every request, but it stands still while the machine is
	// suspended. The wall clock then moves on without it, and only in that case is the steady clock needed.
	now := time.Now()
	monotonic := now.Sub(at.time)
	wall := time.Duration(now.UnixNano() - at.time.UnixNano())
	if (wall - monotonic).Abs() < time.Millisecond {
		return monotonic
	}
	return max(monotonic, f.steady()-at.steady)
}

// Age returns the time since this node was last known to have applied everything that was committed. It returns
// Never until the node first catches up after its start. It does not block.
func (x *Index) Age() time.Duration { return x.freshness.age() }

// Recovered returns a channel that is closed once this node has applied every entry that was committed when the
// node started. Until then, writes that the node acknowledged before its restart may be missing from its state.
func (x *Index) Recovered() <-chan struct{} { return x.recovered }

// Run keeps Age up to date and closes the channel that Recovered returns. It returns when Config.Tasks ends.
func (x *Index) Run() {
	probes := make(chan probe, maxProbes)
	defer close(probes)
	x.cfg.Tasks.Go(func() { x.confirmProbes(probes) })
	for {
		p, err := x.fetch(x.cfg.Tasks)
		if err == nil {
			select {
			case probes <- p:
			default:
			}
		}
		if !task.Sleep(x.cfg.Tasks, x.pauseAfter(err)) {
			return
		}
	}
}

// pauseAfter returns the time until the next probe, given the error of the last probe. A node that refuses reads
// asks nobody, so it can check often, and is up to date soon after the refusal ends.
func (x *Index) pauseAfter(err error) time.Duration {
	if err != nil {
		return refusalInterval
	}
	return x.cfg.StaleAfter / probesPerBound
}

// refusalInterval is how often a node that refuses reads checks whether it still does.
const refusalInterval = 20 * time.Millisecond

// confirmProbes confirms each probe once its index is applied.
func (x *Index) confirmProbes(probes <-chan probe) {
	recovered := false
	for p := range probes {
		if x.cfg.Applied.Wait(x.cfg.Tasks, p.index) != nil {
			return
		}
		x.freshness.confirm(p.asked)
		if !recovered {
			close(x.recovered)
			recovered = true
		}
	}
}
