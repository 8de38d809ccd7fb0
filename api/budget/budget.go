// Package budget bounds the memory that request bodies, responses and the buffers of streams take together.
//
// A transfer holds a part of the budget, and waits if there is no room. While the budget is used up, it ends the
// transfers that their clients have stalled, and no others.
//
//	budget.go     the size of the budget, and the watch over transfers that wait for their clients
//	transfer.go   how a request obtains memory
//	overdraft.go  the order in which transfers may exceed the budget
package budget

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/resources"
)

const (
	// The budget is the memory limit divided by limitShare, but at most maxSize.
	limitShare = 8
	maxSize    = 1 << 30

	// The budget looks at the blocked transfers stallLooks times within the stall time. Counting these looks keeps
	// the clock out of reads and writes, and a pause of the whole process does not count against any client.
	stallLooks = 30
	// An upload that has been found blocked lagLooks times returns most of the memory that it does not use yet.
	lagLooks = 2
	// minProgress is the number of bytes that a client must send within the stall time.
	minProgress = 4 << 10
)

// Budget is the memory for all transfers of a server. It is safe for concurrent use.
type Budget struct {
	queue     *admission.Queue
	fixedSize int64
	stall     time.Duration
	// overdraft admits one transfer at a time beyond the budget. Without it, transfers that hold some memory and
	// need more could wait for each other forever. urgentOverdraft does the same for urgent transfers, for which
	// the holder of overdraft may be waiting.
	overdraft, urgentOverdraft overdraft

	// freed wakes a transfer that waits for room to grow.
	freed chan struct{}

	capacity atomic.Int64
	growing  atomic.Int64  // the number of transfers that wait for room or for an overdraft
	arrivals atomic.Uint64 // the number of transfers that have asked for memory
	ended    atomic.Uint64
	usedUp   atomic.Bool

	mu       sync.Mutex
	wanted   int64       // the memory that growing transfers wait for as their last step
	blocked  []*Transfer // the transfers that are reading from their client or writing to it
	timer    *time.Timer // calls watch
	watching bool        // whether timer is set
}

// New returns a Budget of size bytes. If size is zero, the budget follows the memory limit of the process. A client
// has stalled its transfer if it makes no progress for the given time.
func New(size int64, stall time.Duration) *Budget {
	b := &Budget{fixedSize: size, stall: stall, freed: make(chan struct{}, 1)}
	b.queue = admission.NewQueue("memory", 0)
	b.resize()
	return b
}

// resize follows the memory limit. It withholds up to half of the budget from the queue for b.wanted, which would
// otherwise never find room. The caller holds b.mu.
func (b *Budget) resize() {
	size := b.fixedSize
	if size <= 0 {
		size = min(resources.HeapLimit()/limitShare, maxSize)
	}
	b.capacity.Store(size)
	b.queue.SetCapacity(size - min(b.wanted, size/2))
}

// headroom returns the memory that a transfer must leave free if it grows while it still depends on its client. It
// suffices for the last steps of other transfers, and for one more transfer to begin. The caller holds b.mu.
func (b *Budget) headroom() int64 { return b.wanted + b.capacity.Load()/aheadShare }

// want changes the number of growing transfers, and b.wanted.
func (b *Budget) want(transfers, bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.growing.Add(transfers)
	b.wanted += bytes
	b.resize()
	b.wake()
}

// wake lets one of the growing transfers look for room.
func (b *Budget) wake() {
	select {
	case b.freed <- struct{}{}:
	default:
	}
}

// Stats returns the statistics of the budget, in bytes.
func (b *Budget) Stats() admission.Stats {
	stats := b.queue.Stats()
	stats.Capacity = b.capacity.Load()
	stats.Waiting += int(b.growing.Load())
	return stats
}

// Ended returns the number of stalled transfers that the budget has ended.
func (b *Budget) Ended() uint64 { return b.ended.Load() }

// UsedUp reports whether the budget was used up a moment ago, while transfers waited for their clients.
func (b *Budget) UsedUp() bool { return b.usedUp.Load() }

// block adds t to the blocked transfers.
func (b *Budget) block(t *Transfer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t.index = len(b.blocked)
	b.blocked = append(b.blocked, t)
	if b.watching {
		return
	}
	b.watching = true
	b.timer = time.AfterFunc(b.stall/stallLooks, b.watch)
}

// unblock removes t from the blocked transfers. Once it has returned, watch does not use t or its client.
func (b *Budget) unblock(t *Transfer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	last := len(b.blocked) - 1
	b.blocked[t.index] = b.blocked[last]
	b.blocked[t.index].index = t.index
	b.blocked[last] = nil
	b.blocked = b.blocked[:last]
}

// watch looks at the blocked transfers, and ends the stalled ones if the budget is used up. It schedules its next
// call as long as any transfer is blocked.
func (b *Budget) watch() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.resize()
	for _, t := range b.blocked {
		b.look(t)
	}
	stats := b.Stats()
	usedUp := stats.Waiting > 0 || stats.Used > stats.Capacity
	for _, t := range b.blocked {
		if usedUp && !t.ended && t.stalledLooks > stallLooks {
			b.end(t)
		}
		if stats.Used+b.headroom() <= stats.Capacity {
			t.Yield() // A slow transfer must not keep an overdraft that it no longer needs.
		}
	}
	b.watching = len(b.blocked) > 0
	b.usedUp.Store(usedUp && b.watching)
	if b.watching {
		b.timer.Reset(b.stall / stallLooks)
	}
}

// look records that t is blocked, and charges it for the memory that it really holds.
func (b *Budget) look(t *Transfer) {
	t.looks++
	t.stalledLooks++
	switch {
	case t.ended && t.stalledLooks == stallLooks:
		t.client.Disconnect()
	case t.ended:
		t.client.Interrupt(t.direction) // Another goroutine may have extended the deadline.
	case t.direction == Sending && t.buffered > t.charged:
		t.charge(t.buffered)
	case t.direction == Receiving && t.looks >= lagLooks && t.charged > max(t.held, t.kept):
		if t.stalledLooks >= lagLooks {
			b.queue.PreferNewest(b.stall / stallLooks)
		}
		t.charge(max(t.held, t.kept))
	}
}

// end interrupts the stalled transfer t.
func (b *Budget) end(t *Transfer) {
	t.ended, t.stalledLooks = true, 0
	b.ended.Add(1)
	// The waiters are not to blame for the delay. Those that arrived together with t may well stall too, and a
	// later caller should not have to wait until each of them has done so.
	b.queue.Excuse()
	b.queue.PreferNewest(b.stall)
	if t.overdraft != nil {
		t.overdraft.noteStall(b.stall)
	}
	// Replace the grant, because the queue would take the end of the request for a caller that gave up.
	grant := t.grant
	t.grant = b.queue.Take(t.charged)
	grant.Release()
	t.client.Interrupt(t.direction)
}
