package membership

import (
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// Reading is a member's view of the time at one moment. The state machine uses it.
type Reading struct {
	Wall  int64 `json:"wall"`            // its wall clock, Unix us
	Store int64 `json:"store,omitempty"` // the store time, Unix us; 0 = not known
	After int64 `json:"after,omitempty"` // the store time from which Store was extrapolated, Unix us
	Sure  bool  `json:"sure,omitempty"`  // only monotonic clocks were used for that
}

// clocks holds the latest readings of the other members.
type clocks struct {
	mu       sync.Mutex
	readings map[string]remoteReading
}

// remoteReading is a reading, and when it arrived by this node's steady clock.
type remoteReading struct {
	Reading
	at time.Duration
}

// set stores a reading that was taken between two moments. The wall clock is assumed to have
// been read halfway; the store time must not be overestimated.
func (c *clocks) set(id string, t Reading, sent, received time.Duration) {
	t.Wall += (received - sent).Microseconds() / 2
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readings == nil {
		c.readings = map[string]remoteReading{}
	}
	c.readings[id] = remoteReading{t, received}
}

// at returns the known readings of these voters, advanced to a moment.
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

// Readings returns the current readings of the other voters, and whether all are known.
func (g *Gossip) Readings() (readings []Reading, all bool) {
	voters := g.cfg.Roster.OtherVoters()
	readings = g.clocks.at(g.cfg.Steady(), voters)
	return readings, len(readings) == len(voters)
}
