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
	// followSlew limits how far an entry can set a follower's clock back: by at most 1/followSlew of the
	// time since the same leader's previous entry. That is slightly more than the leader can slow its own
	// clock down (see slew), to allow for drift between the two machines.
	followSlew = slew - 2
	// A wall clock that leads the store's time by more than farAhead may be wrong, and catching up with it
	// would expire keys too early. The leader then speeds its clock up by only 1/farSlew instead of 1/slew,
	// unless the wall clocks of all voters agree. Smaller differences are a normal result of leader
	// changes.
	farAhead = 10 * time.Second
	farSlew  = 1000
	// stepAhead applies when the voters can only estimate the store's time from their wall clocks. The
	// leader's clock jumps forward to that estimate only if the estimate is ahead by more than stepAhead.
	stepAhead = 2 * time.Second
	// settleTime is the period after startup during which the machine's wall clock may still be corrected.
	// Estimates based on the wall clock remain provisional until it has passed.
	settleTime = 10 * time.Minute
	// maxSavedAge limits the trust in a Reading that was saved before a restart. If Reading.After precedes
	// the newest entry's timestamp by more than maxSavedAge, the reading counts only as an estimate, even if
	// it is marked Sure.
	maxSavedAge = time.Minute
)

// Reading is a member's view of the time at one moment. All times are Unix microseconds.
type Reading struct {
	Wall  int64 // the wall-clock time of the member's machine
	Store int64 // the store's time, or 0 if it is unknown
	After int64 // the earlier store time from which Store was extrapolated
	// Sure reports whether Store was computed with monotonic clocks only, which cannot be
	// set. Otherwise it is an estimate from the time of day.
	Sure bool
}

// Clocks are the sources of the store's clock. All fields are optional. The functions
// are called from any goroutine and must not call the FSM.
type Clocks struct {
	// Wall returns the time of day. The default is time.Now.
	Wall func() time.Time
	// Steady is a monotonic clock that keeps running while the machine is suspended. The default is the
	// time since the FSM was opened.
	Steady func() time.Duration
	// Others returns the current readings of the other voters. If it is nil, there are no other voters.
	Others func() []Reading
	// Agreed reports whether the wall clocks of all voters agree. Several clocks are hardly ever wrong in
	// the same way, so agreeing clocks are trusted even when they are far ahead of the store's time. That
	// happens, for example, after a laptop that hosts all nodes has slept. If Agreed is nil, the clocks are
	// assumed to disagree.
	Agreed func() bool
	// CaughtUp reports whether this node has applied everything that was committed when it started. If it
	// is nil, the node always counts as caught up.
	CaughtUp func() bool
	// Saved is the reading that this node saved before it last stopped, or the zero value if there is none.
	// If Saved.Sure is true, the caller must have advanced the reading to the present.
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

// clock is the store's clock. The store's time advances only with applied entries. The leader uses clock to
// timestamp entries, and every node uses it to estimate the store's current time.
//
// A follower takes the timestamp of the leader's latest entry and adds the monotonic time elapsed since
// then. A new leader continues from the voters' readings. Setting a wall clock therefore cannot make the
// store's time jump. The leader falls back on the voters' wall clocks only if no reading is marked Sure,
// which happens when all machines were off.
type clock struct {
	Clocks
	started time.Duration

	mu     sync.Mutex // guards the fields below
	term   uint64     // the term in which this node leads, or 0 on a follower
	read   int64      // the latest clock reading, in Unix microseconds
	readAt time.Duration
	sure   bool // false while the reading is only an estimate
	// credit is the time, in microseconds, since the clock was last adjusted toward the time of day. It
	// limits the next adjustment.
	credit int64
	// floor is the latest timestamp issued or applied, in Unix ms. It is 0 in a new store.
	floor int64
	// source is the term of the latest applied entry, or 0 if that term is unknown.
	source uint64
}

func newClock(clocks Clocks) *clock {
	c := &clock{Clocks: clocks.withDefaults()}
	c.started = c.Steady()
	return c
}

// maxLag limits how far the leader backdates an entry. Backdating lets a TTL renewal take effect before the
// key expires, even if the renewal was delayed in the leader's queue. It must be limited, because it also
// affects the more recent writes in the same entry.
const maxLag = 5 * time.Second

// stampWaiting returns the timestamp, in Unix ms, for an entry that this node writes as the leader of term,
// and how far that timestamp lags behind the clock. The parameter waited is how long the entry's records
// were queued, and due is the time of the next expiry. If that expiry has been reached, the timestamp is
// backdated by the queuing time, which is capped at maxLag.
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
		// The wait was measured in real time. The store's clock may have advanced by up to 1/slew more,
		// because it runs fast while it catches up with the time of day. Backdate by that amount too.
		waited += waited / slew
		c.floor = max(clampTime((c.read-waited.Microseconds())/1000), c.floor)
	}
	return c.floor, now - c.floor
}

// now returns the store's current time in Unix ms, without issuing a timestamp.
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

// estimate is like now, but returns the voters' time if that is later.
func (c *clock) estimate() int64 {
	now := c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	voters, _ := c.votersTime()
	return max(now, clampTime(voters/1000))
}

// applied updates the clock after an entry has been applied. term is the entry's term, and ms is the
// store's time after the entry.
func (c *clock) applied(term uint64, ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term > c.term {
		c.term = 0 // Another node is now the leader and sets the time.
	}
	c.advance()
	switch {
	case c.term != 0:
		// This node is the leader. If the entry is ahead of its clock, the entry comes from an earlier
		// leader whose clock was ahead, so jump forward to the entry's time.
		if c.read < ms*1000 {
			c.setReading(ms * 1000)
		}
	case term == c.source:
		// This node is a follower, and the previous entry came from the same leader. A timestamp in the past
		// has two possible causes: the leader has slowed its clock, or the entry has arrived late, as after
		// an outage. Set the clock back only by as much as the leader can have slowed its clock between the
		// two entries.
		c.setReading(max(ms*1000, c.read-max(ms-c.floor, 0)*1000/followSlew))
	default:
		c.setReading(ms * 1000)
	}
	c.source = term
	first := c.floor == 0
	c.floor = max(c.floor, ms)
	if first && c.CaughtUp() {
		c.sure = true // The store is new, so its first timestamp is correct by definition.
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
		// A follower takes its time from entries, so its clock is behind if they arrived late. Catch up with
		// the voters.
		c.adopt()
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

// confirm calls adopt to get the time from the voters, if this node's clock is still only an estimate.
func (c *clock) confirm() {
	if !c.sure && c.floor != 0 && c.CaughtUp() {
		c.adopt()
	}
}

// adopt moves the clock forward to the time that the voters report. If that time is only an estimate from
// wall clocks, only a leader moves its clock.
//
// An estimate is provisional, because the wall clock of a machine that has just booted may still be
// corrected. With an estimate, c.sure therefore stays false until settleTime has passed. It also stays false
// while the estimate is behind this clock by stepAhead or more.
func (c *clock) adopt() {
	known, sure := c.votersTime()
	ahead := time.Duration(known-c.read) * time.Microsecond
	if sure && ahead > 0 || c.term != 0 && ahead > stepAhead {
		c.setReading(known)
	}
	c.sure = sure || ahead > -stepAhead && c.Steady()-c.started > settleTime
}

// votersTime returns the store's time according to the voters, in Unix microseconds.
//
// It prefers recent readings that come from monotonic clocks (see Reading.Sure). A monotonic clock can stand
// still, as in a paused virtual machine, but it never runs ahead. The highest such reading is therefore the
// best, and votersTime returns it with sure set to true. Without such a reading, it returns the lower median
// of the voters' estimates.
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

// ownReading returns this node's Reading. If it has to estimate, it assumes that the difference between the
// wall clock and the store's time has not changed since c.Saved was recorded.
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

// medianWall returns the median of the voters' wall clocks, in Unix microseconds, so that a single wrong
// clock has no effect.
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

// ms returns the current reading in Unix ms, clamped to the range of valid timestamps and never below
// c.floor.
func (c *clock) ms() int64 { return max(clampTime(c.read/1000), c.floor) }

func clampTime(ms int64) int64 { return min(max(ms, 1), record.MaxTime) }
