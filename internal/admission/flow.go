package admission

import (
	"container/list"
	"slices"
	"time"
)

const (
	// quickCost and mediumCost are the highest costs in the classes of these names.
	quickCost  = 20 * time.Millisecond
	mediumCost = 200 * time.Millisecond
	// overrunCost is the cost that is assumed while the long reads of a flow contradict its samples.
	overrunCost = 10 * time.Second
	// overrunFactor is by how much a read must exceed the samples of its flow to be an exception.
	overrunFactor = 4
	// Slow reads are a flood once floodReads of them run, or once as many callers of their flow have given up. It
	// takes lossWeight successes to make up for one such caller.
	floodReads  = 28
	lossWeight  = 4
	floodLosses = floodReads * lossWeight
	// fewReads is the number of long reads up to which a read makes way for a cheaper waiter of its class.
	fewReads = 12
	// trialSamples is the number of samples that prove a flow expensive. One is not enough, because the first read
	// may have had to build an index or to fill a cache.
	trialSamples = 2
	// maxFlowLong is the number of long reads at which a flow starts no further reads. It is below the limits of the
	// classes, so that a single flow cannot make reads keep their slots.
	maxFlowLong = 40
	// keptFlows is the number of idle flows that are always remembered.
	keptFlows = 2048
)

// flow is the state of the reads of one Kind. It is guarded by Cores.mu.
type flow struct {
	kind Kind
	// samples holds the latest running times, newest first. The first sampled of them are set.
	samples   [3]time.Duration
	sampled   int
	sampledAt time.Time
	// wasTrivial is true once a read has taken much less than quickCost. Any waiter may be such a read.
	wasTrivial bool

	// cost is the expected running time of the next read, and class is where that read waits.
	cost  time.Duration
	class *class

	waiters list.List // a *Turn for each waiting read, oldest first
	holding int       // the number of reads that hold a slot
	long    int       // the number of running reads that have lost their slot
	losses  int       // rises when a caller gives up, and falls when a read succeeds
	// width is the number of slots that the flow may hold. It is lowered only while many callers give up, and was last
	// lowered at narrowedAt.
	width      int
	narrowedAt time.Time
	// served is the time on the clock of the class up to which the flow has had its share.
	served time.Duration
}

// observe records the running time of a read. Reads that overlap yield a single sample, because one stall of the
// machine delays all of them.
func (f *flow) observe(began, now time.Time, ran time.Duration) {
	f.wasTrivial = f.wasTrivial || ran <= quickCost/overrunFactor
	if began.Before(f.sampledAt) {
		f.samples[0] = min(f.samples[0], ran)
		return
	}
	copy(f.samples[1:], f.samples[:])
	f.samples[0] = ran
	f.sampled = min(f.sampled+1, len(f.samples))
	f.sampledAt = now
}

// measured returns the lowest sample, because a busy machine only ever adds to a running time. Without samples, it
// returns quickCost.
func (f *flow) measured() time.Duration {
	if f.sampled == 0 {
		return quickCost
	}
	return max(slices.Min(f.samples[:f.sampled]), time.Microsecond)
}

// isFlood reports whether the slow reads of f are too many to count as exceptions, so that the node should finish
// reads instead of starting more. long is the number of long reads of all flows.
func (f *flow) isFlood(long int) bool {
	if f.sampled == 0 {
		long += f.waiters.Len() // Nothing suggests that the waiters are cheaper.
	}
	return long >= floodReads || f.losses >= floodLosses
}

// overrunTime returns the running time after which a read is an exception in its flow.
func (f *flow) overrunTime() time.Duration { return overrunFactor * max(f.measured(), quickCost) }

func (f *flow) noteLoss()    { f.losses = min(f.losses+lossWeight, 2*floodLosses) }
func (f *flow) noteSuccess() { f.losses = max(f.losses-1, 0) }

// estimate returns the class and the cost of the next read. For long, see isFlood.
func (f *flow) estimate(slots, long int) (classID, time.Duration) {
	cost := f.measured()
	cheap := f.sampled > 0 && cost <= quickCost
	proven := cheap || f.sampled >= trialSamples
	suspect := f.long > 0 || f.holding > 0 && f.class.id == slow
	switch {
	case f.long >= slots && f.isFlood(long), suspect && !proven:
		return slow, max(cost, overrunCost)
	case !proven:
		return trial, cost
	case cheap:
		return quick, cost
	case cost <= mediumCost:
		return medium, cost
	}
	return slow, cost
}

// mayStart reports whether the flow's own limits allow another read.
func (f *flow) mayStart() bool { return f.holding < f.width && f.long < maxFlowLong }

func (f *flow) isNarrowed() bool { return f.width < f.class.flowSlots }

// narrow lowers the width if the caller of t has left although it had hardly waited. The node may have much less than a
// processor for each slot, and fewer reads at a time then finish sooner.
func (f *flow) narrow(t *Turn, now time.Time) {
	if f.class.isLosingWork(now) && t.granted.After(f.narrowedAt) && t.granted.Sub(t.arrived) < now.Sub(t.granted)/2 {
		f.width, f.narrowedAt = max(f.width*2/3, 1), now
	}
}

// widen raises the width if t, which has succeeded, would also have done so beside one more read.
func (f *flow) widen(t *Turn, now time.Time) {
	if !f.isNarrowed() {
		return
	}
	took := now.Sub(t.arrived)
	if f.class.isPatient(t, now) || took+took/time.Duration(f.width) < f.class.patience.usual*3/4 {
		f.width++
	}
}

// due returns the time on the clock of the class at which the flow has earned its next read. It ignores
// overrunCost, which the cheap reads of the flow would have to earn too.
func (f *flow) due() time.Duration { return f.served + f.measured() }

func (f *flow) oldest() *Turn { return f.waiters.Front().Value.(*Turn) }
func (f *flow) newest() *Turn { return f.waiters.Back().Value.(*Turn) }

// flowTable remembers a bounded number of flows. It is guarded by Cores.mu.
type flowTable struct {
	byKind map[Kind]*flow
	added  int // the number of flows that were added since the last call of trim
}

// get returns the flow of the given kind, which it adds if necessary.
func (t *flowTable) get(kind Kind) *flow {
	if f := t.byKind[kind]; f != nil {
		return f
	}
	if t.added == keptFlows {
		t.trim()
	}
	f := &flow{kind: kind}
	t.byKind[kind] = f
	t.added++
	return f
}

// trim forgets the idle flows that were used least recently. It limits the quick flows and the others separately, so
// that no number of expensive kinds displaces a cheap one.
func (t *flowTable) trim() {
	t.added = 0
	var cheap, others []*flow
	for _, f := range t.byKind {
		switch {
		case f.waiters.Len()+f.holding+f.long > 0:
		case f.class.id == quick:
			cheap = append(cheap, f)
		default:
			others = append(others, f)
		}
	}
	for _, idle := range [][]*flow{cheap, others} {
		slices.SortFunc(idle, func(a, b *flow) int { return b.sampledAt.Compare(a.sampledAt) })
		for _, f := range idle[min(len(idle), keptFlows):] {
			delete(t.byKind, f.kind)
		}
	}
}
