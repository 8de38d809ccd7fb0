package admission

import (
	"context"
	"sync"
	"time"
)

const (
	// excuseTime is the time after which the holder of a slot, and not the load, is the reason why others wait.
	excuseTime = 400 * time.Millisecond
	// noticeTime is how long a read may take to notice that its caller has left.
	noticeTime = 50 * time.Millisecond
)

// Cores limits how many CPU-bound reads run at the same time, and keeps cheap reads from waiting for expensive ones.
// It is safe for concurrent use.
//
// The reads of one Kind form a flow. The running time of its latest reads puts a flow into a class, and each class has
// slots of its own. A read that runs for too long for its class while others wait loses the slot, and continues as a
// long read. All long reads together get as much running time as a class has slots. Neither step needs a lock or the
// help of the read, so a read that is blocked cannot hold up other reads.
type Cores struct {
	resource string
	slots    int

	mu      sync.Mutex
	flows   flowTable
	classes [classCount]class
	stats   Stats
	long    int       // the number of running reads that have lost their slot
	busyAt  time.Time // the last time at which a read or a wait ended while all slots were busy
	// booked is the time until which the running time of long reads is used up.
	booked time.Time
	// timer calls serve at wakeAt, which is zero while the timer is not set.
	timer  *time.Timer
	wakeAt time.Time
}

// NewCores returns a Cores with the given number of slots in each class. For resource, see NewQueue.
func NewCores(resource string, slots int) *Cores {
	return &Cores{
		resource: resource,
		slots:    slots,
		flows:    flowTable{byKind: map[Kind]*flow{}},
		classes:  newClasses(slots),
		stats:    Stats{Capacity: int64(slots)},
	}
}

// Enter waits for a slot for a read of the given kind. The caller must call End on the result. Enter fails like
// Queue.Acquire, and learns from ctx in the same way.
func (c *Cores) Enter(ctx context.Context, kind Kind) (*Turn, error) { return c.enter(ctx, kind, true) }

// Await is like Enter, but is never refused.
func (c *Cores) Await(ctx context.Context, kind Kind) (*Turn, error) {
	return c.enter(ctx, kind, false)
}

func (c *Cores) enter(ctx context.Context, kind Kind, refusable bool) (*Turn, error) {
	t := &Turn{Context: ctx, cores: c, refusable: refusable}
	if !c.arrive(t, kind) {
		return nil, errRefused(c.resource)
	}
	if t.decided == nil {
		t.began = t.arrived
		return t, nil
	}
	select {
	case <-t.decided:
	case <-ctx.Done():
	}
	t.began = time.Now()
	if ctx.Err() != nil {
		t.End()
		return nil, errEnded(ctx, c.resource)
	}
	if t.granted.IsZero() {
		return nil, errRefused(c.resource)
	}
	return t, nil
}

// arrive gives t a slot or makes it a waiter. It returns false if there is no room for t to wait.
func (c *Cores) arrive(t *Turn, kind Kind) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	f := c.flows.get(kind)
	c.classify(f, now)
	t.flow, t.arrived = f, now
	switch {
	case len(f.class.holders) < c.slots && f.mayStart() && f.waiters.Len() == 0:
		c.start(t, now)
	case t.refusable && fillsQueue(int64(c.stats.Waiting)) && f.class.isBackedUp(f, now):
		c.stats.Refused++
		return false
	default:
		c.addWaiter(t)
	}
	c.serve(now)
	return true
}

// classify updates the cost of f, and moves f with its waiters to the class for that cost.
func (c *Cores) classify(f *flow, now time.Time) {
	id, cost := f.estimate(c.slots, c.long)
	to := &c.classes[id]
	if to != f.class && f.waiters.Len() > 0 {
		f.class.removeFlow(f)
		to.addFlow(f)
	}
	to.patience.advance(now)
	if to != f.class || !to.isLosingWork(now) {
		f.width = to.flowSlots
	}
	f.class, f.cost = to, cost
}

func (c *Cores) addWaiter(t *Turn) {
	f := t.flow
	if f.waiters.Len() == 0 {
		f.class.addFlow(f)
	}
	t.state = turnWaiting
	t.decided = make(chan struct{})
	t.element = f.waiters.PushBack(t)
	c.stats.Waiting++
}

func (c *Cores) removeWaiter(t *Turn) {
	f := t.flow
	f.waiters.Remove(t.element)
	if f.waiters.Len() == 0 {
		f.class.removeFlow(f)
	}
	c.stats.Waiting--
}

// start gives t a slot in the class of its flow.
func (c *Cores) start(t *Turn, now time.Time) {
	t.state, t.class, t.granted = turnHolding, t.flow.class, now
	t.class.holders = append(t.class.holders, t)
	t.flow.holding++
	c.stats.Used++
}

// vacate takes the slot from t, and charges its flow for the time by which t has exceeded the measured cost.
func (c *Cores) vacate(t *Turn, now time.Time) {
	f, held := t.flow, now.Sub(t.granted)
	t.class.holders = without(t.class.holders, t)
	t.paced.Store(true)
	f.holding--
	f.served += max(min(held, f.class.holdTime)-f.measured(), 0)
	if held >= excuseTime {
		t.class.excused = now
	}
}

// serve gives all available slots to waiters. It must be called after every change.
func (c *Cores) serve(now time.Time) {
	for i := range c.classes {
		c.classes[i].patience.advance(now)
		c.reclaim(&c.classes[i], now)
	}
	for i := range c.classes {
		class := &c.classes[i]
		c.fill(class, now)
		if c.mayReclaim(class) {
			_, end := class.nextToYield(c.long, now)
			c.wakeBy(end)
		}
	}
}

func (c *Cores) mayReclaim(class *class) bool {
	return len(class.holders) > 0 && c.long < class.maxLong && class.isInDemand()
}

// reclaim turns the reads that have held a slot of class for too long into long reads.
func (c *Cores) reclaim(class *class, now time.Time) {
	for c.mayReclaim(class) {
		t, end := class.nextToYield(c.long, now)
		if now.Before(end) {
			return
		}
		c.vacate(t, now)
		t.state = turnLong
		t.flow.long++
		c.long++
		c.classify(t.flow, now)
	}
}

// fill gives the free slots of class to its waiters.
func (c *Cores) fill(class *class, now time.Time) {
	for len(class.holders) < c.slots {
		t := class.next(now)
		if t == nil {
			return
		}
		class.clock = max(class.clock, t.flow.due())
		t.flow.served = class.clock
		t.outlasted = class.patience.isShort(now) && class.isPatient(t, now)
		c.removeWaiter(t)
		c.start(t, now)
		close(t.decided)
	}
}

// wakeBy makes sure that serve is called no later than at the given time.
func (c *Cores) wakeBy(at time.Time) {
	if !c.wakeAt.IsZero() && !at.Before(c.wakeAt) {
		return
	}
	c.wakeAt = at
	if c.timer == nil {
		c.timer = time.AfterFunc(time.Until(at), c.wake)
		return
	}
	c.timer.Reset(time.Until(at))
}

func (c *Cores) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeAt = time.Time{}
	c.serve(time.Now())
}

// end releases whatever t holds. left is true if the caller has left, or has run out of time.
func (c *Cores) end(t *Turn, left bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.isBusy(t.flow, now) {
		c.busyAt = now
	}
	abandoned := left && now.Sub(c.busyAt) <= noticeTime
	switch t.state {
	case turnLost:
		return
	case turnEnded:
	case turnWaiting:
		c.removeWaiter(t)
		t.class = t.flow.class
	case turnHolding, turnLong:
		c.finish(t, left, now)
	}
	if abandoned {
		c.abandon(t, now)
	}
	t.state = turnEnded
	if left {
		t.state = turnLost
	}
	c.serve(now)
}

// isBusy reports whether all slots are busy. That includes slots whose running time is used up by streams, or which f
// has to leave empty while its reads wait.
func (c *Cores) isBusy(f *flow, now time.Time) bool {
	return c.stats.Used >= c.stats.Capacity || c.booked.After(now) || f.isNarrowed() && f.waiters.Len() > 0
}

// finish removes t from the running reads, and learns from its running time.
func (c *Cores) finish(t *Turn, left bool, now time.Time) {
	f := t.flow
	if t.state == turnLong {
		f.long--
		c.long--
	} else {
		c.vacate(t, now)
	}
	c.stats.Used--
	// A read that was cut off cannot show that its flow is cheaper than expected.
	if ran := now.Sub(t.began) - t.paused; !left || ran > f.measured() {
		f.observe(t.began, now, ran)
	}
	if !left {
		t.class.noteSuccess(t)
		f.noteSuccess()
		f.widen(t, now)
	}
	c.classify(f, now)
}

// abandon records that the caller of t has given up on a busy node.
func (c *Cores) abandon(t *Turn, now time.Time) {
	c.stats.Abandoned++
	if t.state == turnEnded {
		return // The caller has had a part of its result, so nothing is known about its patience.
	}
	t.class.noteLoss(t, now)
	t.flow.noteLoss()
	t.flow.narrow(t, now)
	c.refuseOverdue(t.flow, now)
}

// refuseOverdue refuses waiters of f by the rules of Queue.noteLoss. The callers of other flows have given no sign that
// they will leave.
func (c *Cores) refuseOverdue(f *flow, now time.Time) {
	class, waiting := f.class, f.waiters.Len()
	if f.long >= maxFlowLong || len(class.holders) > 0 && now.Sub(class.holders[0].granted) >= excuseTime {
		return // Waiting behind long reads is no reason for a refusal.
	}
	for e := f.waiters.Back(); e != nil && class.patience.mayRefuse(waiting); {
		t := e.Value.(*Turn)
		if !t.arrived.After(class.excused) || class.isPatient(t, now) {
			return
		}
		e = e.Prev()
		if wait := now.Sub(t.arrived); t.refusable && wait >= MinWait && class.patience.isOverdue(wait) {
			c.removeWaiter(t)
			t.state = turnLost
			close(t.decided)
			c.stats.Refused++
			class.patience.noteRefusal()
		}
	}
}

// Stats returns the current statistics. Used counts the running reads of all classes, including the long reads.
func (c *Cores) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}
