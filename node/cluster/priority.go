package cluster

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication"
)

// Priorities play no part in elections, so they cannot delay a failover. Instead, a leader hands over to a
// voter of higher priority that has been fit to lead (reachable, caught up and healthy) for a while.

const (
	priorityInterval = 2 * time.Second

	// probation is how long a voter must stay healthy and caught up, without restarting, before it gets the
	// leadership.
	probation = 15 * time.Second
	// These constants back off handovers to a voter that keeps losing the leadership. After freeHandovers
	// handovers to the same voter, the time for which it must stay healthy (probation) doubles with each further
	// handover, up to maxDoublings times. The count is reset when handoverTTL passes without a handover.
	freeHandovers = 2
	maxDoublings  = 5
	handoverTTL   = 20 * time.Minute
)

// A contender is what a leader knows about a voter of higher priority.
type contender struct {
	// start identifies the voter's process, and changes when the voter restarts.
	start uint64
	// fitSince is when the voter became fit to lead. It is zero while the voter is unfit.
	fitSince time.Time

	handovers  int
	handedOver time.Time
}

// observe records the result of polling the voter, and reports whether the voter has been fit for long
// enough to become the leader.
func (c *contender) observe(start uint64, fit bool, now time.Time) bool {
	if !fit {
		c.fitSince = time.Time{}
		return false
	}
	if c.fitSince.IsZero() || c.start != start {
		c.start, c.fitSince = start, now
	}
	if now.Sub(c.handedOver) > handoverTTL {
		c.handovers = 0
	}
	doublings := min(max(c.handovers+1-freeHandovers, 0), maxDoublings)
	return now.Sub(c.fitSince) >= probation<<doublings
}

// contest holds the state with which a leader decides whether to transfer the leadership to a voter of higher
// priority.
type contest struct {
	priority   int // this node's priority
	contenders map[string]*contender
}

// winners returns the voters that should lead rather than this node. applied is the leader's applied index as of
// the previous poll. A voter counts as caught up if it has reached that index.
func (c *contest) winners(members []replication.MemberStatus, applied uint64, now time.Time) (ids []string) {
	for _, m := range members {
		if c.contenders[m.ID] == nil {
			c.contenders[m.ID] = &contender{}
		}
		info := DecodeInfo(m.Info)
		hasRoom := info.AtEase() && info.MemoryLow == "" && !info.SQLDiskLow
		fit := m.Voter && m.Reachable && m.Applied >= applied && hasRoom
		if c.contenders[m.ID].observe(m.Start, fit, now) && info.Priority > c.priority {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// handedOver records that the voter with the given id was asked to take over.
func (c *contest) handedOver(id string, now time.Time) {
	c.contenders[id].handovers++
	c.contenders[id].handedOver = now
	c.suspend()
}

// suspend restarts every voter's probation, the period for which the voter must be seen healthy before it may
// lead. It is called when this node stops observing the members.
func (c *contest) suspend() {
	for _, other := range c.contenders {
		other.fitSince = time.Time{}
	}
}

// FollowPriorities moves the leadership from this node to voters of a higher priority, until ctx ends.
func (ms *Members) FollowPriorities(ctx context.Context, priority int) {
	c := contest{priority: priority, contenders: map[string]*contender{}}
	for {
		applied := ms.replica.Status().AppliedIndex
		if !task.Sleep(ctx, priorityInterval) {
			return
		}
		if !ms.Leads() || ms.replica.Members.Appointed() {
			c.suspend()
			continue
		}
		winners := c.winners(ms.Poll(ctx), applied, time.Now())
		if len(winners) == 0 || !ms.Leads() || ms.replica.Members.Appointed() {
			continue
		}
		if id := ms.HandOverAmong(ctx, winners, "higher CLUSTER_PRIORITY"); id != "" {
			c.handedOver(id, time.Now())
		}
	}
}
