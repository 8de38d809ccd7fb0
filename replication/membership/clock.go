package membership

import (
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// A Reading is a sample of a member's clocks. This package only exchanges readings between members, and leaves
// their interpretation to the state machine.
type Reading struct {
	// Wall is the member's wall clock in Unix microseconds.
	Wall int64 `json:"wall"`
	// Store is the member's estimate of the store time in Unix microseconds, or 0 if it has no estimate. The store
	// time is the cluster's own clock, which decides when items expire.
	Store int64 `json:"store,omitempty"`
	// After is the store time from which Store was extrapolated, in Unix microseconds.
	After int64 `json:"after,omitempty"`
	// Sure is true if Store was extrapolated with monotonic clocks only.
	Sure bool `json:"sure,omitempty"`
}

// clocks holds the latest clock readings of the other members.
type clocks struct {
	mu       sync.Mutex
	readings map[string]remoteReading
}

// remoteReading is a peer's clock reading, with its arrival time on this node's monotonic clock.
type remoteReading struct {
	Reading
	at time.Duration
}

// set stores the reading t, which member id took at some time between sent and received. The wall clock is
// advanced by half of that round trip. The store time is left as it is, because it must not be
// overestimated.
func (c *clocks) set(id string, t Reading, sent, received time.Duration) {
	t.Wall += (received - sent).Microseconds() / 2
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readings == nil {
		c.readings = map[string]remoteReading{}
	}
	c.readings[id] = remoteReading{t, received}
}

// at returns the known clock readings of voters, extrapolated to the monotonic time now.
func (c *clocks) at(now time.Duration, voters []peer.Member) []Reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	var readings []Reading
	for _, v := range voters {
		t, ok := c.readings[v.ID]
		if !ok {
			continue
		}
		since := (now - t.at).Microseconds()
		t.Wall += since
		if t.Store != 0 {
			t.Store += since
		}
		readings = append(readings, t.Reading)
	}
	return readings
}

// Readings returns the current clock readings of the other voters, and reports whether it has one for every
// voter.
func (g *Gossip) Readings() (readings []Reading, all bool) {
	voters := g.cfg.Roster.OtherVoters()
	readings = g.clocks.at(g.cfg.Steady(), voters)
	return readings, len(readings) == len(voters)
}
