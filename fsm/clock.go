package fsm

import (
	"slices"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

const (
	// slew limits the rate at which the leader's clock approaches the time of day: it
	// runs at most 1/slew faster or slower than the monotonic clock.
	slew = 10
	// A follower's clock falls back by at most 1/followSlew of the time between two entries
	// of one leader. That covers the leader's slew, and the drift between their clocks.
	followSlew = slew - 2
	// If the time of day is ahead by more than farAhead, it may be wrong, and approaching
	// it makes keys expire too early. Then farSlew applies instead, unless all clocks
	// agree. Smaller differences result from changes of the leader.
	farAhead = 10 * time.Second
	farSlew  = 1000
	// stepAhead is how far estimates must be ahead of the store's time before it steps
	// forward to them.
	stepAhead = 2 * time.Second
	// settleTime is how long after a start the machine's clock may still be corrected,
	// and the estimates with it.
	settleTime = 10 * time.Minute
	// maxSavedAge is how much older than the newest entry a saved reading may be.
	maxSavedAge = time.Minute
)

// Reading is a member's view of the time at one moment. All times are Unix microseconds.
type Reading struct {
	Wall  int64 // the time of day of its machine
	Store int64 // the store's time; 0 = unknown
	After int64 // the store's time from which Store was computed
	// Sure reports whether Store was computed with monotonic clocks only, which cannot be
	// set. Otherwise it is an estimate from the time of day.
	Sure bool
}

// Clocks are the sources of the store's clock. All fields are optional. The functions
// are called from any goroutine and must not call the FSM.
type Clocks struct {
	// Wall returns the time of day; nil = time.Now.
	Wall func() time.Time
	// Steady is a monotonic clock that includes the time in suspend; nil = the time since
	// the FSM was opened.
	Steady func() time.Duration
	// Others returns the current readings of the other voters; nil = there are none.
	Others func() []Reading
	// Agreed reports whether all voters have the same time of day; nil = they do not.
	// Clocks are hardly ever wrong in the same way. But if all machines sleep, as on a
	// laptop, they are all ahead of the store's time.
	Agreed func() bool
	// CaughtUp reports whether this node has applied everything that was committed when
	// it started; nil = always.
	CaughtUp func() bool
	// Saved is the reading from this node's last run: advanced to now if it is sure,
	// otherwise as it was saved; zero = none.
	Saved Reading
}

func (c Clocks) withDefaults() Clocks {
	if c.Wall == nil {
		c.Wall = time.Now
	}
	if c.Steady == nil {
		start := time.Now()
		c.Steady = func() time.Duration { return time.Since(start) }
	}
	if c.Others == nil {
		c.Others = func() []Reading { return nil }
	}
	if c.Agreed == nil {
		c.Agreed = func() bool { return false }
	}
	if c.CaughtUp == nil {
		c.CaughtUp = func() bool { return true }
	}
	return c
}

// clock is the store's clock. The store's time advances only with applied entries. The
// leader uses clock to timestamp them, and every node to estimate the current time of
// the store.
//
// A follower takes the store's time at the leader's entries and adds the monotonic time
// since then. A new leader continues from the voters' readings. So no more time passes between
// two timestamps than has really passed, regardless of the wall clocks. Only if no
// reading is sure, because all machines were off, does the leader use their wall clocks.
type clock struct {
	Clocks
	started time.Duration

	mu     sync.Mutex // guards what follows
	term   uint64     // the term in which this node leads; 0 = it is a follower
	read   int64      // the newest reading, in Unix us
	readAt time.Duration
	sure   bool   // read is not an estimate
	credit int64  // us that have passed since the last slew
	floor  int64  // the newest timestamp or applied time, in Unix ms; 0 = none yet
	source uint64 // the term of the newest applied entry; 0 = unknown
}

func newClock(clocks Clocks) *clock {
	c := &clock{Clocks: clocks.withDefaults()}
	c.started = c.Steady()
	return c
}

// maxLag limits how long a renewal may wait and still count, because the later writes in its entry
// get the same time.
const maxLag = 5 * time.Second

// stampWaiting returns the timestamp for an entry of the leader of term, in Unix ms, and how far
// it lags behind the clock. It lags by waited, up to maxLag, if the clock has reached due.
func (c *clock) stampWaiting(term uint64, waited time.Duration, due int64) (ms, lag int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.term != term {
		c.lead(term)
	}
	c.slew()
	now := c.ms()
	if now < due {
		c.floor = now
	} else {
		waited = min(waited, maxLag)
		waited += waited / slew // the clock may have run faster
		c.floor = max(clampTime((c.read-waited.Microseconds())/1000), c.floor)
	}
	return c.floor, now - c.floor
}

// now returns the time in Unix ms, without changing the clock.
func (c *clock) now() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.term != 0:
		c.slew()
	case c.floor == 0:
		return clampTime(c.medianWall() / 1000)
	default:
		c.advance()
	}
	return c.ms()
}

// applied records that an entry of the leader of term was applied, and the store's time
// after it.
func (c *clock) applied(term uint64, ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term > c.term {
		c.term = 0 // another node leads and sets the time
	}
	c.advance()
	switch {
	case c.term != 0:
		// A leader is behind only after an entry of an earlier leader whose clock was ahead.
		if c.read < ms*1000 {
			c.setReading(ms * 1000)
		}
	case term == c.source:
		// The entry may be old, as after an outage. Its leader's clock has not lost more
		// since the previous entry than slewing allows.
		c.setReading(max(ms*1000, c.read-max(ms-c.floor, 0)*1000/followSlew))
	default:
		c.setReading(ms * 1000)
	}
	c.source = term
	first := c.floor == 0
	c.floor = max(c.floor, ms)
	if first && c.CaughtUp() {
		c.sure = true // the store is new
	}
	c.confirm()
}

// restored sets the clock to the store's time in a snapshot.
func (c *clock) restored(ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.term, c.source, c.floor, c.sure = 0, 0, ms, false
	c.setReading(ms * 1000)
}

// reading returns this node's Reading.
func (c *clock) reading() Reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.floor != 0 {
		c.advance()
	}
	if c.floor != 0 && c.term == 0 && c.CaughtUp() {
		c.adopt() // entries may have arrived late
	}
	return c.ownReading()
}

// lead starts a term in which this node leads.
func (c *clock) lead(term uint64) {
	c.term = term
	c.advance()
	c.credit = 0
	if c.floor == 0 { // the store is new
		c.setReading(c.medianWall())
		c.sure = true
		return
	}
	c.adopt()
}

// confirm replaces an estimate if another voter is sure.
func (c *clock) confirm() {
	if !c.sure && c.floor != 0 && c.CaughtUp() {
		c.adopt()
	}
}

// adopt advances the reading to that of the voters. Only the leader uses their estimates,
// and it may revise them for a while: the clocks of machines that have just started may
// still be corrected, especially if they show a time in the past.
func (c *clock) adopt() {
	known, sure := c.votersTime()
	ahead := time.Duration(known-c.read) * time.Microsecond
	if sure && ahead > 0 || c.term != 0 && ahead > stepAhead {
		c.setReading(known)
	}
	c.sure = sure || ahead > -stepAhead && c.Steady()-c.started > settleTime
}

// votersTime returns the store's time according to the voters, in Unix us. Of those
// that are sure, the latest is right: a monotonic clock may have stood still, like that
// of a paused virtual machine, but never runs ahead. Of estimates, it returns the lower
// median.
func (c *clock) votersTime() (us int64, sure bool) {
	since := c.floor * 1000
	if !c.sure {
		since -= maxSavedAge.Microseconds()
	}
	var estimates []int64
	for _, r := range append(c.Others(), c.ownReading()) {
		switch {
		case r.Sure && r.After >= since:
			us, sure = max(us, r.Store), true
		case r.Store != 0:
			estimates = append(estimates, r.Store)
		default:
			estimates = append(estimates, r.Wall)
		}
	}
	if !sure {
		us = median(estimates)
	}
	return us, sure
}

// ownReading returns this node's own contribution. It assumes that the difference
// between its wall clock and the store's time has not changed since the reading was
// saved.
func (c *clock) ownReading() Reading {
	r := Reading{Wall: c.Wall().UnixMicro(), After: c.Saved.After}
	switch {
	case c.sure:
		r.Store, r.After, r.Sure = c.read, c.floor*1000, true
	case c.Saved.Sure:
		r.Store, r.Sure = c.Saved.Store+(c.Steady()-c.started).Microseconds(), true
	case c.Saved.Store != 0:
		r.Store = r.Wall - c.Saved.Wall + c.Saved.Store
	}
	return r
}

// medianWall returns the median of the voters' wall clocks, in Unix us, so that a
// single wrong clock has no effect.
func (c *clock) medianWall() int64 {
	walls := []int64{c.Wall().UnixMicro()}
	for _, r := range c.Others() {
		walls = append(walls, r.Wall)
	}
	return 1000 * clampTime(median(walls)/1000)
}

// median returns the lower median.
func median(values []int64) int64 {
	slices.Sort(values)
	return values[(len(values)-1)/2]
}

func (c *clock) setReading(us int64) { c.read, c.readAt, c.credit = us, c.Steady(), 0 }

// advance moves the reading forward by the monotonic time that has passed, in whole
// microseconds. The rest is left for the next call.
func (c *clock) advance() {
	elapsed := max((c.Steady() - c.readAt).Microseconds(), 0)
	c.readAt += time.Duration(elapsed) * time.Microsecond
	c.read += elapsed
	c.credit += elapsed
}

// slew advances the reading, and moves it towards the time of day by a limited fraction
// of the elapsed time.
func (c *clock) slew() {
	c.advance()
	c.confirm()
	off := c.medianWall() - c.read
	divisor := int64(slew)
	if off > farAhead.Microseconds() && !c.Agreed() {
		divisor = farSlew
	}
	limit := c.credit / divisor
	c.credit %= divisor
	c.read += min(max(off, -limit), limit)
}

// ms returns the reading within the limits of a timestamp.
func (c *clock) ms() int64 { return max(clampTime(c.read/1000), c.floor) }

func clampTime(ms int64) int64 { return min(max(ms, 1), record.MaxTime) }
