package admission

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A request becomes long when it has held its slot for shortTime while other requests wait. The time grows with
	// the square of the number of long requests, by growthTime. A few long requests thus make way at once, whereas
	// a flood of moderately expensive requests stays in the queue, instead of all being worked on at the same time.
	shortTime  = 20 * time.Millisecond
	growthTime = time.Millisecond
	// longTime is the upper bound of that time.
	longTime = 400 * time.Millisecond
	// A flood is recognized by fewLong long requests together with floodWaiters waiting requests. Requests then keep
	// their slots for floodTime, so that the node finishes requests instead of starting more.
	fewLong      = 8
	floodWaiters = 16
	floodTime    = time.Second
	// maxLong limits the number of long requests. Beyond the limit, requests keep their slots.
	maxLong = 40
	// sweepInterval is how often the running requests are examined while other requests wait.
	sweepInterval = 5 * time.Millisecond

	// quantum is how long a long request runs before it lets the other long requests have their share.
	quantum = 10 * time.Millisecond
	// maxCharge limits the time that is counted for one quantum, because the request may have been blocked.
	maxCharge = 5 * quantum
)

// Cores limits how many CPU-bound requests run at the same time. It is safe for concurrent use.
//
// A request waits in a Queue for one of a few slots. If it runs for long while other requests wait, it loses the
// slot and continues as a long request. All long requests together get as much running time as there are slots.
// Neither step needs a lock or the help of the request, so a request that is blocked cannot hold up other requests.
type Cores struct {
	queue *Queue
	slots int

	mu       sync.Mutex
	running  []*Turn // the requests that hold a slot, oldest first
	long     int     // the number of requests that have lost their slot
	waiting  int     // the number of callers in or about to enter the queue
	sweeping bool    // true while a call of sweep is scheduled
	// booked is the time until which the running time of long requests is used up.
	booked time.Time
}

// NewCores returns a Cores with the given number of slots. For resource, see NewQueue.
func NewCores(resource string, slots int) *Cores {
	return &Cores{queue: NewQueue(resource, int64(slots)), slots: slots}
}

// Turn is the permission to do CPU-bound work. It is also the context for that work: in a long request, Err pauses
// until the request may continue. The work must call Err regularly, from one goroutine at a time.
type Turn struct {
	context.Context
	cores *Cores
	grant *Grant
	began time.Time
	paced atomic.Bool // true once the request has given up its slot
	// The request has run for the time ran, and since the time resumed, without being charged. resumed is zero
	// until Err notices that the request runs.
	ran     time.Duration
	resumed time.Time
	long    bool // true while the request is counted in cores.long; guarded by cores.mu
}

// Enter waits for a slot. The caller must call End on the result. Enter fails like Queue.Acquire.
func (c *Cores) Enter(ctx context.Context) (*Turn, error) { return c.enter(ctx, true) }

// CheckRoom is Queue.CheckRoom for the queue of c.
func (c *Cores) CheckRoom() error { return c.queue.CheckRoom() }

// Await is like Enter, but is never refused.
func (c *Cores) Await(ctx context.Context) (*Turn, error) { return c.enter(ctx, false) }

func (c *Cores) enter(ctx context.Context, refusable bool) (*Turn, error) {
	grant := c.queue.TryAcquire(1)
	if grant == nil {
		var err error
		c.addWaiting(1)
		grant, err = c.queue.acquire(ctx, 1, refusable)
		c.addWaiting(-1)
		if err != nil {
			return nil, err
		}
	}
	t := &Turn{Context: ctx, cores: c, began: time.Now(), grant: grant}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = append(c.running, t)
	return t, nil
}

// addWaiting changes the number of waiting callers, and makes sure that sweep runs while there are any.
func (c *Cores) addWaiting(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting += n
	if c.waiting > 0 && !c.sweeping {
		c.sweeping = true
		time.AfterFunc(sweepInterval, c.sweep)
	}
}

// sweep takes the slots from the requests that have held them for too long.
func (c *Cores) sweep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sweeping = c.waiting > 0; !c.sweeping {
		return
	}
	time.AfterFunc(sweepInterval, c.sweep)
	for len(c.running) > 0 {
		t := c.running[0]
		held := time.Since(t.began)
		if held >= longTime {
			c.queue.Excuse() // Waiting behind a long request is no reason for a refusal.
		}
		if c.long == maxLong || held < c.slotTime() {
			return
		}
		t.vacate()
		t.grant.Resize(0) // The queue still has to learn whether the caller gives up.
		t.long = true
		c.long++
	}
}

// slotTime returns how long a request may keep its slot while other requests wait.
func (c *Cores) slotTime() time.Duration {
	if c.long >= fewLong && c.waiting >= floodWaiters {
		return floodTime
	}
	return min(shortTime+time.Duration(c.long*c.long)*growthTime, longTime)
}

// vacate removes t from the requests that hold a slot. The caller holds cores.mu.
func (t *Turn) vacate() {
	c := t.cores
	i := slices.Index(c.running, t)
	c.running = slices.Delete(c.running, i, i+1)
	t.paced.Store(true)
}

// End ends the turn. It may be called on a nil Turn, and more than once.
//
// A request that streams its result calls End each time before it waits for its client, and keeps using t as its
// context. It then shares the running time of the long requests, to which its waits do not count.
func (t *Turn) End() {
	if t == nil {
		return
	}
	c := t.cores
	if !t.resumed.IsZero() {
		t.ran += time.Since(t.resumed)
		t.resumed = time.Time{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case t.long:
		t.long = false
		c.long--
	case !t.paced.Load():
		t.vacate()
	}
	t.grant.Release()
}

// Err implements context.Context.
func (t *Turn) Err() error {
	if err := t.Context.Err(); err != nil || !t.paced.Load() {
		return err
	}
	if t.resumed.IsZero() {
		t.resumed = time.Now()
	}
	ran := t.ran + time.Since(t.resumed)
	if ran < quantum {
		return nil
	}
	if pause := t.cores.book(min(ran, maxCharge)); pause > 0 {
		timer := time.NewTimer(pause)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-t.Done():
		}
	}
	t.ran, t.resumed = 0, time.Now()
	return t.Context.Err()
}

// book records that a long request has run for the given time, and returns how long it has to pause. No request
// pauses while there are no more long requests than slots.
func (c *Cores) book(ran time.Duration) (pause time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if unused := now.Add(-maxCharge); c.booked.Before(unused) {
		c.booked = unused
	}
	c.booked = c.booked.Add(ran / time.Duration(c.slots))
	return c.booked.Sub(now)
}

// Stats returns the current statistics. Used includes the long requests.
func (c *Cores) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	stats := c.queue.Stats()
	stats.Used += int64(c.long)
	return stats
}
