package fsm

import (
	"math"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// machine simulates a node's wall clock and monotonic clock, which the test advances.
type machine struct {
	wall   time.Time
	mono   time.Duration
	others []Reading // the readings of the other voters
	clock  *clock
}

func newMachine(wallMS int64) *machine {
	m := &machine{wall: time.UnixMilli(wallMS)}
	m.open(Reading{})
	return m
}

// open starts or restarts the node's clock from the saved reading.
func (m *machine) open(saved Reading) {
	m.clock = newClock(Clocks{
		Wall:   func() time.Time { return m.wall },
		Steady: func() time.Duration { return m.mono },
		Others: func() []Reading { return m.others },
		Saved:  saved,
	})
}

// pass advances the clocks by d.
func (m *machine) pass(d time.Duration) {
	m.mono += d
	m.wall = m.wall.Add(d)
}

// lead simulates a leader for the duration d. It advances the clocks in increments of step, and timestamps
// and applies an entry after each increment.
func (m *machine) lead(t *testing.T, term uint64, d, step time.Duration) (ms int64) {
	t.Helper()
	for ; d > 0; d -= step {
		m.pass(min(step, d))
		before := m.clock.now()
		ms = m.clock.stamp(term)
		if ms < before {
			t.Fatalf("stamp %d is below %d", ms, before)
		}
		m.clock.applied(term, ms)
	}
	return ms
}

func near(t *testing.T, what string, got, want, within int64) {
	t.Helper()
	if got < want-within || got > want+within {
		t.Fatalf("%s: %d, want %d within %d", what, got, want, within)
	}
}

const day = int64(1767225600000) // a time of day, Unix ms

func TestClockStartsAtTheTimeOfDay(t *testing.T) {
	t.Parallel()
	m := newMachine(day)
	near(t, "now", m.clock.now(), day, 0)
	near(t, "first stamp", m.clock.stamp(1), day, 0)
	for name, wall := range map[string]int64{"before 1970": -5, "far beyond": math.MaxInt64 / 4} {
		if ms := newMachine(wall).clock.stamp(1); ms < 1 || ms > record.MaxTime {
			t.Errorf("%s: stamp %d", name, ms)
		}
	}
}

// TestClockRunsAtTheMonotonicRate checks that the clock loses no time to rounding, however often it issues
// timestamps.
func TestClockRunsAtTheMonotonicRate(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{700 * time.Nanosecond, 3 * time.Microsecond, 90 * time.Microsecond, 7 * time.Millisecond} {
		m := newMachine(day)
		m.clock.stamp(1)
		near(t, step.String(), m.lead(t, 1, 100*time.Millisecond, step), day+100, 1)
	}
}

// TestClockSlews checks that the store's clock approaches the time of day gradually and never jumps. The
// clock normally runs 10% faster or slower to do so. If the time of day is far ahead, the clock runs only
// 0.1% faster, because catching up could expire keys much too early.
func TestClockSlews(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		off  int64 // how far the time of day jumps while leading
		pass time.Duration
		want int64 // the expected store time in ms since the start
	}{
		{"ahead", 3600_000, 100 * time.Second, 100_100},
		{"behind", -3600_000, 100 * time.Second, 90_000},
		{"a little ahead, caught up", 5_000, 100 * time.Second, 105_000},
		{"a little behind, caught up", -5_000, 100 * time.Second, 95_000},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := newMachine(day)
			m.clock.stamp(1)
			m.wall = m.wall.Add(time.Duration(tc.off) * time.Millisecond)
			near(t, "stamp", m.lead(t, 1, tc.pass, 13*time.Millisecond), day+tc.want, 5)
		})
	}
}

// TestClockMedian checks that a single wall clock that is an hour off, even the leader's own, does not
// affect the store's time.
func TestClockMedian(t *testing.T) {
	t.Parallel()
	const hour = 3600_000
	for _, tc := range []struct {
		name   string
		own    int64
		others []int64
		want   int64
	}{
		{"nobody known", 0, nil, 0},
		{"equal clocks", 0, []int64{0, 0}, 0},
		{"one is ahead", 0, []int64{hour, 0}, 0},
		{"one is behind", 0, []int64{-hour, 0}, 0},
		{"ours is ahead", hour, []int64{0, 0}, 0},
		{"ours is behind", -hour, []int64{0, 0}, 0},
		{"of two, the one that is ahead does not count", 0, []int64{hour}, 0},
		{"nor if it is ours", hour, []int64{0}, 0},
	} {
		m := newMachine(day + tc.own)
		for _, off := range tc.others {
			m.others = append(m.others, Reading{Wall: (day + off) * 1000})
		}
		near(t, tc.name, m.clock.stamp(1), day+tc.want, 0)
	}
}

// TestClockOverLeaderChanges rotates the leadership among nodes that agree on the time of
// day: the store's time never goes back, and is accurate on all nodes.
func TestClockOverLeaderChanges(t *testing.T) {
	t.Parallel()
	nodes := []*machine{newMachine(day), newMachine(day), newMachine(day)}
	var store, passed int64
	for term := uint64(1); term <= 12; term++ {
		leader := nodes[term%3]
		for range 100 {
			for _, n := range nodes {
				n.pass(10 * time.Millisecond)
			}
			passed += 10
			ms := leader.clock.stamp(term)
			if ms < store {
				t.Fatalf("term %d: stamp %d after %d", term, ms, store)
			}
			store = ms
			for _, n := range nodes {
				n.clock.applied(term, store)
			}
		}
		near(t, "store time", store, day+passed, 20)
		for _, n := range nodes {
			near(t, "estimate", n.clock.now(), store, 0)
		}
	}
}

// TestClockContinuesFromTheEstimate checks that a new leader with a slow wall clock continues from the old
// leader's time plus the time elapsed since.
func TestClockContinuesFromTheEstimate(t *testing.T) {
	t.Parallel()
	m := newMachine(day - 3600_000)
	m.clock.applied(1, day)
	m.pass(4 * time.Second)
	near(t, "estimate", m.clock.now(), day+4000, 0)
	near(t, "first stamp", m.clock.stamp(2), day+4000, 1)
	near(t, "slewing back", m.lead(t, 2, 10*time.Second, time.Millisecond), day+4000+9000, 2)
}

// TestClockStepsForward checks when the clock may jump if all readings are estimates: only forward, only by
// more than two seconds, and only in the first minutes after startup.
func TestClockStepsForward(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name        string
		ahead, want int64
	}{
		{"after a night", 8 * 3600_000, 8 * 3600_000},
		{"just over", 2_100, 2_100},
		{"just under", 1_900, 0},
		{"behind", -8 * 3600_000, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := newMachine(day + tc.ahead)
			m.clock.restored(day)
			near(t, "first stamp", m.clock.stamp(7), day+tc.want, 0)
			if tc.ahead < 0 {
				return
			}
			at := m.lead(t, 7, settleTime+time.Second, 100*time.Millisecond)
			m.wall = m.wall.Add(time.Hour)
			near(t, "later in the term", m.lead(t, 7, time.Second, time.Millisecond), at+1000, 5)
		})
	}
}

// TestClockNeverBelowApplied checks that a new leader's clock jumps forward when it applies an earlier
// leader's entry with a later time, and continues from that time.
func TestClockNeverBelowApplied(t *testing.T) {
	t.Parallel()
	m := newMachine(day)
	m.clock.stamp(5)
	m.clock.applied(4, day+60_000)
	near(t, "now", m.clock.now(), day+60_000, 0)
	near(t, "stamp", m.clock.stamp(5), day+60_000, 0)
	near(t, "running on", m.lead(t, 5, 10*time.Second, time.Millisecond), day+69_000, 2)
	m.clock.applied(6, day+70_000) // An entry from a later term deposes this leader.
	m.pass(time.Second)
	near(t, "following", m.clock.now(), day+71_000, 0)
	if ms := m.clock.stamp(7); ms < day+71_000 {
		t.Fatalf("stamp %d", ms)
	}
}

// TestClockOwnEntriesDoNotHoldItBack checks that a leader's clock is not set back when the leader applies
// an entry that it timestamped a while ago.
func TestClockOwnEntriesDoNotHoldItBack(t *testing.T) {
	t.Parallel()
	m := newMachine(day)
	for range 1000 {
		ms := m.clock.stamp(1)
		m.pass(5 * time.Millisecond) // The entry takes this long to commit.
		m.clock.applied(1, ms)
	}
	near(t, "now", m.clock.now(), day+5000, 1)
}

// TestClockAfterLateEntry applies the last entry of a failed leader only after an outage. The next leader's
// time must still include the duration of the outage.
func TestClockAfterLateEntry(t *testing.T) {
	t.Parallel()
	m := newMachine(day)
	m.clock.applied(1, day)
	m.pass(time.Hour)
	m.clock.applied(1, day+80)
	near(t, "first stamp", m.clock.stamp(2), day+3600_000, 10)
}

// TestClockFollowsTheLeaderBack checks that a follower's clock does not stay ahead of a leader that slows
// its clock down, or of a new leader whose clock is behind.
func TestClockFollowsTheLeaderBack(t *testing.T) {
	t.Parallel()
	leader, follower := newMachine(day), newMachine(day)
	follower.clock.applied(1, leader.clock.stamp(1))
	leader.wall = leader.wall.Add(-time.Hour)
	for range 100 {
		follower.pass(time.Second)
		follower.clock.applied(1, leader.lead(t, 1, time.Second, time.Second))
	}
	near(t, "slewing", follower.clock.now(), day+90_000, 0)
	follower.pass(time.Minute)
	follower.clock.applied(2, day+90_001)
	near(t, "new leader", follower.clock.now(), day+90_001, 0)
}

// stamp returns the timestamp for an entry whose records have not waited.
func (c *clock) stamp(term uint64) int64 {
	ms, _ := c.stampWaiting(term, 0, 0)
	return ms
}

// TestLagIsLimited checks that an entry is not backdated by much more than maxLag, however long its oldest
// write was queued. The limit matters after an outage, when the same entry also contains recent writes, which
// are backdated with it.
func TestLagIsLimited(t *testing.T) {
	c := newClock(Clocks{})
	c.stampWaiting(1, 0, 0)
	c.floor -= time.Hour.Milliseconds() // Pretend that the last entry is an hour old.
	if _, lag := c.stampWaiting(1, time.Minute, 0); lag < maxLag.Milliseconds() || lag > 2*maxLag.Milliseconds() {
		t.Errorf("the entry lags by %d ms", lag)
	}
}
