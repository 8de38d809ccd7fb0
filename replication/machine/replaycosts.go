package machine

import (
	"slices"
	"sync"
	"time"
)

const (
	// spanTime is the replay time at which a span of entries ends.
	spanTime = time.Second
	// maxSpans is how many spans ReplayCosts remembers.
	maxSpans = 4096
)

// ReplayCosts remembers how long the recent entries took to apply. It is safe for concurrent use.
type ReplayCosts struct {
	mu    sync.Mutex
	spans []span // oldest first
	open  span   // the entries after the last span
}

// A span is a range of consecutive entries.
type span struct {
	first, last uint64
	took        time.Duration
}

func (c *ReplayCosts) add(index uint64, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// A long entry gets a span of its own, so that its time counts for everyone who lacks that entry.
	if c.open.first == 0 || took >= spanTime {
		c.open = span{first: index}
	}
	c.open.last = index
	c.open.took += took
	if c.open.took >= spanTime {
		c.spans = append(c.spans[max(len(c.spans)+1-maxSpans, 0):], c.open)
		c.open = span{}
	}
}

// Exceeding returns the highest index from which a replay up to the index last is known to take longer than limit, or
// 0 if there is no such index.
func (c *ReplayCosts) Exceeding(limit time.Duration, last uint64) (first uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var total time.Duration
	for _, s := range slices.Backward(c.spans) {
		if s.last > last {
			continue
		}
		total += s.took
		if total > limit {
			return s.first
		}
	}
	return 0
}
