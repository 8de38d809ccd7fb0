// Package budget bounds the memory that request bodies, responses and the buffers of streams take.
//
// Each kind of request has a pool of its own, so that it never queues behind another kind. A transfer holds a part of
// its pool, and waits if there is no room. A transfer that its client has stalled is ended if that makes room for
// another transfer. See docs/decisions/0051-admission.md.
//
//	budget.go     the kinds of requests, and the division of the memory between them
//	pool.go       the memory of one kind
//	transfer.go   how a request obtains memory
//	overdraft.go  the order in which transfers may exceed their pool
//	stall.go      the watch over transfers that wait for their clients
//	move.go       transfers whose kind is known only after their body has arrived
package budget

import (
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/resources"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// The size of the budget is the memory limit divided by limitShare, but at most maxSize.
	limitShare = 8
	maxSize    = 1 << 30
	// Small transfers pass large transfers through spare room of 1/spareShare of that size.
	spareShare = 8
	// The unread data of waiting uploads may take 1/unreadShare of the memory limit, but at least minUnread, which
	// suffices for all requests of one HTTP/2 connection.
	unreadShare = 4
	minUnread   = 64 << 20
)

// Kind is a kind of request. The kinds differ in what can keep a request from returning its memory.
type Kind int

// These are the kinds of requests.
const (
	Reads     Kind = iota // depend only on their clients
	Writes                // also wait for a majority of the nodes
	SQLWrites             // also wait for the SQL write lock
	Streams               // hold memory only while they write to the client, and only live queries wait for it
	Cursors               // are like Streams, but cannot be resumed, and must not be ended to make room for them
	Downloads             // are like Reads, but may take as long as their clients make progress
	Uploads               // are like SQLWrites, but may take as long as their clients make progress
	kinds
)

// guaranteed returns the part of a budget of the given size that k may use whatever the other kinds hold.
func (k Kind) guaranteed(size int64) int64 {
	if k == Reads || k == Writes {
		return size / 2
	}
	return size / 4
}

// Budget is the memory for all transfers of a server. It is safe for concurrent use.
type Budget struct {
	fixedSize int64
	divisor   int64 // see Part
	stall     time.Duration
	pools     [kinds]*pool
	moving    *admission.Queue // the bodies that have left one pool and wait for another
	unread    *admission.Queue // see HoldUnread

	arrivals atomic.Uint64 // the number of transfers that have asked for memory
	refused  atomic.Uint64 // the number of transfers for which unread had no room
}

// New returns a Budget of size bytes. If size is zero, the budget follows the memory limit of the process. A client
// has stalled its transfer if it makes no progress for the given time.
func New(size int64, stall time.Duration) *Budget {
	b := &Budget{fixedSize: size, divisor: 1, stall: stall, moving: newQueue(), unread: newQueue()}
	for kind := range kinds {
		b.pools[kind] = &pool{budget: b, kind: kind, queue: newQueue(), freed: task.NewSignal()}
	}
	return b
}

// Part returns another Budget, whose size is the size of b divided by n. Its transfers never delay the transfers of b.
func (b *Budget) Part(n int64) *Budget {
	part := New(b.fixedSize, b.stall)
	part.divisor = n
	return part
}

func newQueue() *admission.Queue { return admission.NewQueue("memory", 0) }

// Size returns the memory that one kind may use while the other kinds use none.
func (b *Budget) Size() int64 {
	if b.fixedSize > 0 {
		return b.fixedSize / b.divisor
	}
	return min(resources.HeapLimit()/limitShare, maxSize) / b.divisor
}

// FreeMemory returns the memory of the process that neither data nor running requests use.
func (b *Budget) FreeMemory() int64 {
	if b.fixedSize > 0 {
		return b.fixedSize * limitShare
	}
	return resources.FreeHeap()
}

// capacity returns the memory that a kind may use at present: what the other kinds leave of the budget, but at least
// its guaranteed part.
func (b *Budget) capacity(kind Kind) int64 {
	size := b.Size()
	left := size
	for _, p := range b.pools {
		if p.kind != kind {
			left -= p.queue.Stats().Used
		}
	}
	return max(left, kind.guaranteed(size))
}

// HoldUnread accounts for n bytes that a client can send into the server's buffers while its upload waits. The caller
// must call release when the wait is over. If such buffers take too much memory, the error is a fault.Overloaded.
func (b *Budget) HoldUnread(n int64) (release func(), err error) {
	size := max(resources.HeapLimit()/unreadShare, minUnread)
	if b.fixedSize > 0 {
		size = minUnread
	}
	b.unread.SetCapacity(size / b.divisor)
	b.unread.SetSpare(b.Size() / spareShare)
	grant := b.unread.TryAcquire(n)
	if grant == nil {
		b.refused.Add(1)
		return nil, fault.New(fault.Overloaded,
			"too many uploads wait for memory on this node: try again later, or send fewer requests")
	}
	return grant.Release, nil
}

// Stats returns the statistics of all kinds together, in bytes.
func (b *Budget) Stats() admission.Stats {
	moving := b.moving.Stats()
	sum := admission.Stats{Capacity: b.Size(), Used: moving.Used, Waiting: moving.Waiting, Refused: b.refused.Load()}
	for _, p := range b.pools {
		stats := p.stats()
		sum.Used += stats.Used
		sum.Waiting += stats.Waiting
		sum.Refused += stats.Refused
		sum.Abandoned += stats.Abandoned
	}
	return sum
}

// Ended returns the number of stalled transfers that the budget has ended.
func (b *Budget) Ended() (n uint64) {
	for _, p := range b.pools {
		n += p.ended.Load()
	}
	return n
}
