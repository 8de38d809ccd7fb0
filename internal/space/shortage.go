package space

import (
	"context"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// Much of a disk can hold what a node does not need: older snapshots, replaced data, old log entries. When less than
// the Reserve is available, writes therefore first wait for the node's cleaner. They are refused once the cleaner
// has found nothing more to remove, or takes too long.

// State says what happens to writes that make the store larger.
type State int

// The states, in the order of decreasing space.
const (
	Ample   State = iota // Writes are accepted.
	Slowed               // Writes are slowed down while the cleaner makes room.
	Stopped              // Writes wait, because they would use up the space that the cleaner needs for its work.
	Low                  // Writes are refused.
)

const (
	// workingRoom is the available space below which the state is Stopped.
	workingRoom = 160 << 20
	// longestSlowdown and longestStop are the times after which the state becomes Low although the cleaner has not
	// finished.
	longestSlowdown = time.Minute
	longestStop     = 10 * time.Second
	// Poll is the interval at which those who wait for the cleaner measure the disk.
	Poll = 25 * time.Millisecond
)

// shortage is what an Account knows about the cleaner, and about those who wait for it.
type shortage struct {
	slowed, stopped time.Time // since when less than the Reserve and workingRoom are available, or zero
	refusing        bool      // true from when the state becomes Low until the Reserve is available again
	insolvent       bool      // true if the cleaner's last snapshot has failed
	cleaner         bool      // true once a cleaner runs
	demands         []*demand
}

// A demand is a running call of MakeRoom.
type demand struct {
	bytes  int64
	since  time.Time
	denied bool
}

func (s *shortage) observe(available int64) {
	s.slowed = sinceWhen(s.slowed, available < Reserve)
	s.stopped = sinceWhen(s.stopped, available < workingRoom)
	overdue := lasted(s.slowed, longestSlowdown) || lasted(s.stopped, longestStop)
	s.refusing = available < Reserve && (s.refusing || overdue)
}

// sinceWhen returns the time since which a condition holds, given the previous result. It is zero if the condition
// does not hold.
func sinceWhen(previous time.Time, holds bool) time.Time {
	switch {
	case !holds:
		return time.Time{}
	case previous.IsZero():
		return time.Now()
	}
	return previous
}

func lasted(since time.Time, d time.Duration) bool { return !since.IsZero() && time.Since(since) > d }

// State returns the state at the last measurement.
func (a *Account) State() State {
	if a.Available() >= Reserve {
		return Ample
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.shortage.refusing || a.Free() < Floor:
		return Low
	case a.Available() < workingRoom:
		return Stopped
	}
	return Slowed
}

// Headroom returns how much space a follower may still use for the leader's entries. If it is negative, the follower
// must refuse them. The debt does not count while snapshots fail anyway, because the next entry may delete data.
func (a *Account) Headroom() int64 {
	if !a.Near() {
		return a.Available() - ForEntries
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.shortage.insolvent {
		return a.Free() - ForEntries
	}
	return a.Available() - ForEntries
}

// Shortfall returns how many bytes the cleaner should free. If it is negative, it is the space that the node can use
// without causing a cleanup.
func (a *Account) Shortfall() int64 {
	if a == nil {
		return -Unlimited
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	var wanted int64
	for _, d := range a.shortage.demands {
		wanted += d.bytes
	}
	return Cleanup + wanted - a.Available()
}

// NeedsCleanup reports whether the node should remove the files that it can do without.
func (a *Account) NeedsCleanup() bool { return a.Shortfall() > 0 }

// MakeRoom is like Check for bytes that free no space, but if they do not fit, it asks the cleaner for the space. It
// waits until they fit, the cleaner gives up, patience has passed, or ctx ends.
func (a *Account) MakeRoom(ctx context.Context, bytes int64, patience time.Duration) error {
	err := a.Check(bytes, false)
	if err == nil {
		return nil
	}
	d := a.addDemand(bytes)
	defer a.removeDemand(d)
	for err != nil && !a.isDenied(d) && time.Since(d.since) < patience && task.Sleep(ctx, Poll) {
		err = a.Check(bytes, false)
	}
	return err
}

func (a *Account) addDemand(bytes int64) *demand {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := &a.shortage
	d := &demand{bytes: bytes, since: time.Now(), denied: !s.cleaner}
	s.demands = append(s.demands, d)
	return d
}

func (a *Account) removeDemand(d *demand) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.shortage.demands = slices.DeleteFunc(a.shortage.demands, func(other *demand) bool { return other == d })
}

func (a *Account) isDenied(d *demand) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return d.denied
}

// Cleaner is the side of an Account through which the node's cleaner reports.
type Cleaner struct{ account *Account }

// Cleaner announces that a cleaner runs. Until then, MakeRoom does not wait. The Account must not be nil.
func (a *Account) Cleaner() Cleaner {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.shortage.cleaner = true
	return Cleaner{a}
}

// Awaited reports whether writes or calls of MakeRoom are waiting for the cleaner.
func (c Cleaner) Awaited() bool {
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	s := &c.account.shortage
	return !s.slowed.IsZero() && !s.refusing || slices.ContainsFunc(s.demands, func(d *demand) bool { return !d.denied })
}

// GiveUp reports that the cleaner has found nothing to remove since the given time. Those who have been waiting
// since then are refused.
func (c Cleaner) GiveUp(since time.Time) {
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	s := &c.account.shortage
	if !s.slowed.IsZero() && !s.slowed.After(since) {
		s.refusing = true
	}
	for _, d := range s.demands {
		d.denied = d.denied || !d.since.After(since)
	}
}

// SetInsolvent reports whether the node is unable to take a snapshot.
func (c Cleaner) SetInsolvent(insolvent bool) {
	c.account.mu.Lock()
	defer c.account.mu.Unlock()
	c.account.shortage.insolvent = insolvent
}
