package budget

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/task"
)

// A pool is the memory of one kind of request. It is safe for concurrent use.
type pool struct {
	budget *Budget
	kind   Kind
	queue  *admission.Queue // the transfers that ask for their first memory wait here
	// overdraft admits one transfer at a time beyond the capacity. Without it, transfers that hold some memory and
	// need more could wait for each other forever. urgentOverdraft does the same for urgent transfers, for which
	// the holder of overdraft may be waiting.
	overdraft, urgentOverdraft overdraft

	// freed wakes a transfer that waits for room to grow.
	freed task.Signal

	ended  atomic.Uint64 // the number of stalled transfers that were ended
	usedUp atomic.Bool

	mu       sync.Mutex
	capacity int64
	growing  []*growth   // oldest first
	wanted   int64       // the memory that growing transfers wait for as their last step
	blocked  []*Transfer // the transfers that are reading from their client or writing to it
	timer    *time.Timer // calls watch
	watching bool        // whether timer is set
}

// A growth is the wait of a transfer that has begun, for more room or for an overdraft.
type growth struct {
	missing int64
	last    bool // whether the transfer needs no more data from its client
}

// resize follows the memory limit and the other pools. It withholds up to half of the capacity from the queue for
// p.wanted, which would otherwise never find room. The caller holds p.mu.
func (p *pool) resize() {
	p.capacity = p.budget.capacity(p.kind)
	p.queue.SetSpare(p.budget.Size() / spareShare)
	p.queue.SetCapacity(p.capacity - min(p.wanted, p.capacity/2))
}

// refresh brings the capacity up to date.
func (p *pool) refresh() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.resize()
}

// headroom returns the memory that a transfer must leave free if it grows while it still depends on its client. It
// suffices for the last steps of other transfers, and for one more transfer to begin. The caller holds p.mu.
func (p *pool) headroom() int64 { return p.wanted + p.capacity/aheadShare }

// beginGrowth records that a transfer waits for g.
func (p *pool) beginGrowth(g *growth) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.growing = append(p.growing, g)
	if g.last {
		p.wanted += g.missing
	}
	p.resize()
}

// endGrowth undoes beginGrowth, and lets the next growing transfer look for room.
func (p *pool) endGrowth(g *growth) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.growing, g)
	p.growing = slices.Delete(p.growing, i, i+1)
	if g.last {
		p.wanted -= g.missing
	}
	p.resize()
	p.freed.Notify()
}

// stats returns the statistics of the queue, in which the growing transfers count as waiting.
func (p *pool) stats() admission.Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	stats := p.queue.Stats()
	stats.Waiting += len(p.growing)
	return stats
}
