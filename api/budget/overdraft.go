package budget

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// An overdraft admits one transfer at a time beyond the capacity of a pool. It is safe for concurrent use.
//
// The oldest transfer goes first. If it stalls, the transfers that arrived with it may well stall too, so the newest
// transfers go first for a while. A stall of one of these transfers does not extend that time, because a steady supply
// of stalling clients could otherwise starve the oldest transfer.
type overdraft struct {
	mu          sync.Mutex
	holder      *claim
	waiting     []*claim  // ordered by arrival
	newestUntil time.Time // until this time, the newest transfer goes first
}

// A claim is a transfer's request for an overdraft. It must be released.
type claim struct {
	overdraft *overdraft
	arrival   uint64        // see Transfer.arrival
	granted   chan struct{} // closed when the claim becomes the holder
	outOfTurn bool          // whether the claim has passed an older claim; guarded by overdraft.mu
}

// claim requests the overdraft for the transfer with the given arrival number.
func (o *overdraft) claim(arrival uint64) *claim {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := &claim{overdraft: o, arrival: arrival, granted: make(chan struct{})}
	o.waiting = slices.Insert(o.waiting, o.position(c), c)
	o.serve()
	return c
}

// position returns the index at which c belongs in o.waiting. The caller holds o.mu.
func (o *overdraft) position(c *claim) int {
	i, _ := slices.BinarySearchFunc(o.waiting, c, func(a, b *claim) int { return cmp.Compare(a.arrival, b.arrival) })
	return i
}

// serve grants the overdraft to the next claim, unless it has a holder. The caller holds o.mu.
func (o *overdraft) serve() {
	if o.holder != nil || len(o.waiting) == 0 {
		return
	}
	next := 0
	if time.Now().Before(o.newestUntil) {
		next = len(o.waiting) - 1
	}
	o.holder = o.waiting[next]
	o.holder.outOfTurn = next > 0
	o.waiting = slices.Delete(o.waiting, next, next+1)
	close(o.holder.granted)
}

// release passes the overdraft on if c holds it, and withdraws c otherwise.
func (c *claim) release() {
	o := c.overdraft
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.holder == c {
		o.holder = nil
		o.serve()
		return
	}
	i := o.position(c)
	o.waiting = slices.Delete(o.waiting, i, i+1)
}

// noteStall records that the holder c has wasted the time d. If it was the oldest transfer, the newest transfers go
// first for the same time.
func (c *claim) noteStall(d time.Duration) {
	o := c.overdraft
	o.mu.Lock()
	defer o.mu.Unlock()
	if !c.outOfTurn {
		o.newestUntil = time.Now().Add(d)
	}
}

// isAwaited reports whether another transfer waits for the overdraft that c holds.
func (c *claim) isAwaited() bool {
	o := c.overdraft
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.waiting) > 0
}
