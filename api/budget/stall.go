package budget

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A pool looks at its blocked transfers stallLooks times within the stall time. Counting these looks keeps
	// the clock out of reads and writes, and a pause of the whole process does not count against any client.
	stallLooks = 30
	// An upload that has been found blocked lagLooks times returns most of the memory that it does not use yet.
	lagLooks = 2
	// minProgress is the number of bytes that a client must send within the stall time.
	minProgress = 4 << 10
)

// lookInterval returns the time between two looks at the blocked transfers.
func (b *Budget) lookInterval() time.Duration { return b.stall / stallLooks }

// block adds t to the blocked transfers.
func (p *pool) block(t *Transfer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t.index = len(p.blocked)
	p.blocked = append(p.blocked, t)
	if p.watching {
		return
	}
	p.watching = true
	p.timer = time.AfterFunc(p.budget.lookInterval(), p.watch)
}

// unblock removes t from the blocked transfers. Once it has returned, watch does not use t or its client.
func (p *pool) unblock(t *Transfer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := len(p.blocked) - 1
	p.blocked[t.index] = p.blocked[last]
	p.blocked[t.index].index = t.index
	p.blocked[last] = nil
	p.blocked = p.blocked[:last]
}

// watch looks at the blocked transfers, and ends the stalled transfers whose memory is needed. It schedules its next
// call as long as any transfer is blocked.
func (p *pool) watch() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.resize()
	for _, t := range p.blocked {
		p.look(t)
	}
	stats := p.queue.Stats()
	if stats.Used+p.headroom() <= p.capacity {
		for _, t := range p.blocked {
			t.Yield() // A slow transfer must not keep an overdraft that it no longer needs.
		}
	}
	usedUp := stats.Waiting > 0 || len(p.growing) > 0 || stats.Used > p.capacity
	if usedUp {
		p.reclaim()
	}
	p.watching = len(p.blocked) > 0
	p.usedUp.Store(usedUp && p.watching)
	if p.watching {
		p.timer.Reset(p.budget.lookInterval())
	}
}

// look records that t is blocked, and charges it for the memory that it really holds.
func (p *pool) look(t *Transfer) {
	t.looks++
	t.stalledLooks++
	switch {
	case t.ended && t.stalledLooks == stallLooks:
		t.client.Disconnect()
	case t.ended:
		t.client.Interrupt(t.direction) // Another goroutine may have extended the deadline.
	case t.stalledLooks == stallLooks && t.grant != nil:
		// A stalled transfer must not keep spare room. Nor should the queue take its end for a caller that gave up.
		grant := t.grant
		t.grant = p.queue.Take(t.charged)
		grant.Release()
	case t.direction == Sending && t.buffered > t.charged:
		t.charge(t.buffered)
	case t.direction == Receiving && t.looks >= lagLooks && t.charged > max(t.held, t.kept):
		if t.stalledLooks >= lagLooks {
			p.queue.PreferNewest(p.budget.lookInterval())
		}
		t.charge(max(t.held, t.kept))
	}
}

// reclaim ends as few stalled transfers as it takes to serve the waiting transfers, beginning with the largest.
func (p *pool) reclaim() {
	var stalled []*Transfer
	var held, leaving int64 // the memory of the stalled transfers, and of the transfers that are already ended
	for _, t := range p.blocked {
		switch {
		case t.ended:
			leaving += t.charged
		case t.stalledLooks <= stallLooks || t.charged == 0:
		case t.overdraft != nil && t.overdraft.isAwaited():
			p.end(t)
			leaving += t.charged
		default:
			stalled = append(stalled, t)
			held += t.charged
		}
	}
	if len(stalled) == 0 {
		return
	}
	slices.SortFunc(stalled, func(a, b *Transfer) int { return cmp.Compare(b.charged, a.charged) })
	// Streams and the results of writes take their memory without waiting. Their claim to it is as good as a waiter's,
	// so the stalled transfers may exceed the capacity by only one transfer.
	excess := held - stalled[0].charged - p.capacity
	needed := max(excess, p.usefulPart(held+leaving)-leaving)
	for i := 0; needed > 0; i++ {
		needed -= stalled[i].charged
		p.end(stalled[i])
	}
}

// usefulPart returns how much of the offered memory must be freed to serve as many waiting transfers as all of it
// would serve.
func (p *pool) usefulPart(offered int64) int64 {
	stats := p.queue.Stats()
	var growths []int64
	for _, g := range p.growing {
		growths = append(growths, g.missing)
	}
	slices.Sort(growths) // Growing transfers are served in any order.
	forGrowths := lackWithin(offered, stats.Used+p.capacity/aheadShare-p.capacity, growths)

	used, weights := p.queue.Demand()
	if len(weights) > 0 {
		weights[0] = min(weights[0], stats.Capacity) // A larger transfer is served when the pool is empty.
	}
	return max(forGrowths, lackWithin(offered, used-stats.Capacity, weights))
}

// lackWithin adds demands to lack in their order, and returns the last sum that does not exceed limit. It returns zero
// if there is no such sum.
func lackWithin(limit, lack int64, demands []int64) (within int64) {
	for _, demand := range demands {
		if lack += demand; lack > limit {
			break
		}
		within = lack
	}
	return within
}

// end interrupts the stalled transfer t.
func (p *pool) end(t *Transfer) {
	t.ended, t.stalledLooks = true, 0
	p.ended.Add(1)
	// The waiters are not to blame for the delay. Those that arrived together with t may well stall too, and a
	// later caller should not have to wait until each of them has done so.
	p.queue.Excuse()
	p.queue.PreferNewest(p.budget.stall)
	if t.overdraft != nil {
		t.overdraft.noteStall(p.budget.stall)
	}
	t.client.Interrupt(t.direction)
}
