package node

import (
	"context"
	"runtime"
	"time"

	"github.com/kissvdb/kissvdb/fsm/cache"
)

// What a node can rebuild or read again gets only the memory that its data leaves, and is
// evicted before a write is refused:
//
//	indexes, sort orders   fsm/cache   memory.forCaches
//	the newest events      fsm/event   a part of that
//	idle SQL connections   fsm/sqlite  a part of that
//	vectors with codes     fsm/vector  memory.forVectors
//
// Only the indexes are subtracted from the memory in use; the others reduce their limit.
// The functions in this file that change limits are called by watchReserves.

const (
	// smallCacheShare: events and SQL connections may each take a quarter of the memory for
	// caches, and always minSmallCache.
	smallCacheShare = 4
	minSmallCache   = 2 << 20
)

// Caches describes the memory that a node evicts before it refuses writes.
type Caches struct {
	Indexes              cache.Stats
	EventBytes, SQLBytes int64
}

// Caches returns the current state of the caches.
func (n *Node) Caches() Caches {
	return Caches{Indexes: n.fsm.Cache().Stats(), EventBytes: n.fsm.Events().CacheBytes(), SQLBytes: n.fsm.SQL().CacheBytes()}
}

// limitCaches measures the memory and sets the limits of the caches. See memory.measure.
func (n *Node) limitCaches(outside uint64) {
	n.memory.measure(outside, uint64(n.fsm.Cache().Stats().Bytes))
	room := n.memory.forCaches()
	n.fsm.Cache().SetLimit(room)
	n.fsm.Events().SetCacheLimit(max(room/smallCacheShare, minSmallCache))
	n.fsm.SQL().SetCacheLimit(max(room/smallCacheShare, minSmallCache))
}

// balanceMemory divides the memory, and decides whether it is low. It becomes low only if
// a garbage collection finds so after the caches were evicted.
func (n *Node) balanceMemory() {
	m, vectors, offset := n.memory, n.fsm.Vectors(), n.fsm.Offset()
	n.limitCaches(vectors.OffHeapBytes())
	if m.short() && (!m.low.Load() || m.collectionDue(offset)) {
		if err := vectors.Evict(); err != nil {
			n.log.Warn("cannot evict vectors from memory", "error", err)
		}
		runtime.GC()
		m.vectors, m.offset, m.collected = 0, offset, time.Now()
		if !m.low.Load() {
			m.lowSince = m.collected
		}
		n.limitCaches(m.outside.Load())
	}
	m.low.Store(m.short())
	if bytes, ok := m.forVectors(vectors.Resident()); ok {
		vectors.SetResident(bytes)
	}
	vectors.SetHeadroom(m.spare())
}

// followCollections is like sleep, but calls limitCaches after each garbage collection, so
// that the caches shrink as fast as the data grows.
func (n *Node) followCollections(ctx context.Context, d time.Duration) bool {
	m, timer := n.memory, time.NewTimer(d)
	defer timer.Stop()
	for {
		if m.nextGC == nil && m.limit.Load() > 0 {
			done := make(chan struct{})
			runtime.AddCleanup(new(*byte), func(done chan struct{}) { close(done) }, done)
			m.nextGC = done
		}
		select {
		case <-ctx.Done():
			return false
		case <-timer.C:
			return true
		case <-m.nextGC:
			m.nextGC = nil
			n.limitCaches(m.outside.Load())
		}
	}
}
