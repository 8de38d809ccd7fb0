package replication

import (
	"sync"
	"time"
)

// Reading is what a member knows about the time at one moment. The state machine uses it.
type Reading struct {
	Wall  int64 `json:"wall"`            // its time of day, Unix us
	Store int64 `json:"store,omitempty"` // the time of its data, Unix us; 0 = not known
	After int64 `json:"after,omitempty"` // the time of its data that Store goes on from, Unix us
	Sure  bool  `json:"sure,omitempty"`  // Store went on by monotonic clocks
}

// clocks has the latest readings of the other members.
type clocks struct {
	mu       sync.Mutex
	readings map[string]remoteReading
}

// remoteReading is a reading, and when it arrived by this node's steady clock.
type remoteReading struct {
	Reading
	at time.Duration
}

// set stores a reading that was taken between two moments. The time of day is taken to be
// that of the middle; the store's time must not be estimated too late.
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
func (c *clocks) at(now time.Duration, voters []Member) []Reading {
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
func (r *Replica) Readings() (readings []Reading, all bool) {
	voters := r.otherVoters()
	readings = r.clocks.at(r.cfg.Cluster.Steady(), voters)
	return readings, len(readings) == len(voters)
}
