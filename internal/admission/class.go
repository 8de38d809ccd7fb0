package admission

import (
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/internal/resources"
)

// classID names a class by the cost of its flows.
type classID int

const (
	quick classID = iota
	trial         // the cost is not known yet
	medium
	slow
	classCount
)

// class is a set of slots for flows of similar cost. It decides which of their reads runs next. It is guarded by
// Cores.mu.
type class struct {
	id classID
	// A read loses a slot that is in demand after holdTime, unless all classes together have maxLong long reads.
	holdTime time.Duration
	maxLong  int
	// flowSlots is the number of slots that one flow may hold.
	flowSlots int

	holders []*Turn // the reads that hold a slot, oldest first
	flows   []*flow // the flows that have waiters
	// clock is the running time that a flow would have had if it had always had waiters.
	clock time.Duration

	patience patience
	lostCost time.Duration // the cost of the read whose caller gave up last
	excused  time.Time     // waiters that arrived up to this time are not refused because others give up
}

const (
	// slowedKinds is how many cheap kinds can turn expensive during a flood without delaying the other cheap kinds.
	slowedKinds = 4
	// memoryPerSlowedRead is the memory that a node needs for each long read of those kinds.
	memoryPerSlowedRead = 64 << 20
	// minSlowedReads is the number of these reads that even the smallest node allows.
	minSlowedReads = 6
)

// slowedReads returns the number of long reads that are reserved for cheap kinds that have turned expensive.
func slowedReads(slots int) int {
	wanted := slowedKinds * 2 * int64(slots) // A kind may fill every slot twice before it leaves the quick class.
	affordable := max(resources.HeapLimit()/memoryPerSlowedRead, minSlowedReads)
	return int(min(wanted, affordable))
}

// newClasses returns the classes. The cheaper classes allow more long reads, so that the long reads of the
// expensive classes cannot make cheap reads keep their slots.
func newClasses(slots int) [classCount]class {
	const trialLong = 46
	return [...]class{
		{id: quick, holdTime: 50 * time.Millisecond, maxLong: trialLong + slowedReads(slots), flowSlots: slots},
		{id: trial, holdTime: quickCost, maxLong: trialLong, flowSlots: 1},
		{id: medium, holdTime: time.Second, maxLong: 44, flowSlots: slots},
		{id: slow, holdTime: 2 * time.Second, maxLong: 44, flowSlots: slots},
	}
}

// MaxRunning returns how many reads a Cores with the given number of slots runs at most.
func MaxRunning(slots int) int { return newClasses(slots)[quick].maxLong + int(classCount)*slots }

func (c *class) addFlow(f *flow) {
	f.served = c.clock
	c.flows = append(c.flows, f)
}

func (c *class) removeFlow(f *flow) { c.flows = without(c.flows, f) }

// without removes v from s, which must contain it.
func without[T comparable](s []T, v T) []T {
	i := slices.Index(s, v)
	return slices.Delete(s, i, i+1)
}

// next returns the waiter to serve next, or nil. The flow of the first waiter in line shares the running time evenly
// with the flows that may pass it.
func (c *class) next(now time.Time) *Turn {
	var first *Turn
	for _, f := range c.flows {
		if f.mayStart() {
			first = c.firstOf(first, c.head(f, now), now)
		}
	}
	next := first
	for _, f := range c.flows {
		if !f.mayStart() || !c.mayPass(f, first.flow) || f.due() >= next.flow.due() {
			continue
		}
		if t := c.head(f, now); c.isPatient(t, now) || !c.patience.isOverdue(now.Sub(t.arrived)) {
			next = t
		}
	}
	return next
}

// head returns the waiter of f that is first in line.
func (c *class) head(f *flow, now time.Time) *Turn { return c.firstOf(f.oldest(), f.newest(), now) }

// firstOf returns whichever of two waiters is first in line. a may be nil. Patient callers come first, in the order of
// their arrival. The others follow in the reverse order, because a read may need most of their patience to run.
func (c *class) firstOf(a, b *Turn, now time.Time) *Turn {
	if a == nil {
		return b
	}
	if b.arrived.Before(a.arrived) {
		a, b = b, a
	}
	if c.isPatient(a, now) {
		return a
	}
	return b
}

// isPatient reports whether the caller of t can be expected to wait for its response.
func (c *class) isPatient(t *Turn, now time.Time) bool {
	return !c.patience.isShort(now) || c.patience.isOutlasted(now.Sub(t.arrived))
}

// mayPass reports whether reads of f may start before reads of other that are ahead in line. Expensive flows of similar
// cost stay in line, because an even share would let a few callers of one flow run many callers of another out of time.
func (c *class) mayPass(f, other *flow) bool { return c.id == quick || f.cost <= other.cost/2 }

// isBackedUp reports whether another read of f would queue behind a read that has waited for MinWait.
func (c *class) isBackedUp(f *flow, now time.Time) bool {
	return slices.ContainsFunc(c.flows, func(other *flow) bool {
		return (other == f || !c.mayPass(f, other)) && now.Sub(other.oldest().arrived) >= MinWait
	})
}

// isInDemand reports whether a read waits for the holders of c. It may do so in another class, because the width of
// its flow counts the slots of all classes.
func (c *class) isInDemand() bool {
	return len(c.flows) > 0 || slices.ContainsFunc(c.holders, func(t *Turn) bool { return t.flow.waiters.Len() > 0 })
}

// isLosingWork reports whether many callers give up, and their reads are long enough to be cut off.
func (c *class) isLosingWork(now time.Time) bool { return c.id != quick && c.patience.isShort(now) }

// nextToYield returns the holder that loses its slot first, and when. c must have a holder. For long, see flow.isFlood.
func (c *class) nextToYield(long int, now time.Time) (first *Turn, end time.Time) {
	for _, t := range c.holders {
		if at := c.slotEnd(t, long, now); first == nil || at.Before(end) {
			first, end = t, at
		}
	}
	return first, end
}

// slotEnd returns when t loses its slot. While many callers give up, an expensive read keeps the slot for as long as
// they would wait, because reads that share the processor would all finish too late. An exception in its flow
// makes way early, because the reads behind it are probably cheaper.
func (c *class) slotEnd(t *Turn, long int, now time.Time) time.Time {
	f, hold, losing := t.flow, c.holdTime, c.isLosingWork(now)
	if losing {
		hold = max(hold, min(c.patience.longest, c.patience.shortUntil.Sub(t.granted)))
	}
	if !f.isFlood(long) && (f.sampled > 0 || !losing) {
		hold = min(hold, f.overrunTime())
	}
	if !losing && c.hasCheaperWaiter(f, long) {
		hold = quickCost
	}
	return t.granted.Add(hold)
}

// hasCheaperWaiter reports whether a waiter may be much cheaper than the reads of f, and the load is light enough to run
// the waiter beside them.
func (c *class) hasCheaperWaiter(f *flow, long int) bool {
	return c.id != quick && len(c.flows) < floodReads && slices.ContainsFunc(c.flows, func(other *flow) bool {
		isShutOut := other.holding == 0 && c.mayPass(other, f)
		return long+other.waiters.Len() <= fewReads && (isShutOut || other.wasTrivial)
	})
}

// noteSuccess records that the caller of t has stayed. Many cheap successes must not hide that the callers of more
// expensive reads give up, so they do not count.
func (c *class) noteSuccess(t *Turn) {
	if t.flow.measured() > c.lostCost/4 {
		c.patience.noteSuccess()
	}
}

// noteLoss records that the caller of t has given up.
func (c *class) noteLoss(t *Turn, now time.Time) {
	if !t.outlasted { // See Queue.noteLateLoss.
		c.patience.noteWait(now, now.Sub(t.arrived))
	}
	c.patience.noteLoss(now)
	c.lostCost = t.flow.measured()
}
