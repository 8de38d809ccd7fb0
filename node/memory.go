package node

import (
	"fmt"
	"math"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// Thresholds of the memory that data may use, in percent of the limit. The rest is for
// running requests and searches and their garbage, for snapshots, which hold on to data
// that changes meanwhile, and for the next start, which holds a snapshot and the newest
// log entries. Data outside of Go's heap causes no garbage, so it needs no reserve.
const (
	memoryWarning = 60 // operators are warned
	memoryReserve = 70 // writes that make the store larger are refused
	memoryResume  = 65 // they are accepted again; caches may fill the memory up to here
	// Vectors that are also in files stay in memory up to this share. The files of a
	// start are read before it is known what other data needs, so it keeps fewer.
	memoryVectors      = 50
	memoryVectorsFirst = 12
)

// collectPause is the minimum time between two forced garbage collections.
const collectPause = 5 * time.Second

// memory measures the memory that this process uses for data.
type memory struct {
	probe   func() (live, limit uint64)
	live    atomic.Uint64 // bytes in use, without garbage and cached indexes
	outside atomic.Uint64 // those outside of Go's heap
	limit   atomic.Uint64 // 0 = no limit
	low     atomic.Bool

	heap      uint64    // bytes in use in Go's heap, at the last garbage collection
	indexes   uint64    // those of cached indexes
	judged    uint64    // heap when the memory for vectors was last determined
	vectors   int64     // memory for vectors
	offset    uint64    // of the store at the last forced collection
	collected time.Time // when that was
	lowSince  time.Time
	nextGC    <-chan struct{} // closed after the next garbage collection
}

// heapMemory returns what the last garbage collection found in use, and the memory
// limit of the Go runtime (GOMEMLIMIT, or as set by the program).
func heapMemory() (live, limit uint64) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(heap)
	if l := debug.SetMemoryLimit(-1); l < math.MaxInt64 {
		limit = uint64(l)
	}
	return heap[0].Value.Uint64(), limit
}

// measure measures the memory in use. outside is how much data is outside of Go's heap,
// and so not in the limit of the runtime. indexes is the size of the cached indexes.
func (m *memory) measure(outside, indexes uint64) {
	heap, limit := m.probe()
	if heap != m.heap { // both sizes must be of the same moment
		m.heap, m.indexes = heap, min(indexes, heap)
	}
	if limit > 0 {
		limit += outside
	}
	m.outside.Store(outside)
	m.live.Store(heap - m.indexes + outside)
	m.limit.Store(limit)
}

// short reports whether the last measurement requires refusing writes.
func (m *memory) short() bool {
	return m.above(memoryReserve) || m.low.Load() && m.above(memoryResume)
}

// forCaches returns how much of Go's heap the data leaves to caches.
func (m *memory) forCaches() int64 {
	limit, outside := int64(m.limit.Load()), int64(m.outside.Load())
	if limit == 0 {
		return math.MaxInt64
	}
	return max(0, (limit-outside)/100*memoryResume-(int64(m.live.Load())-outside))
}

// above reports whether more than this share is in use of the memory that Go's heap may
// take.
func (m *memory) above(percent int) bool {
	limit, outside := int64(m.limit.Load()), int64(m.outside.Load())
	return limit > 0 && int64(m.live.Load())-outside > (limit-outside)/100*int64(percent)
}

// spare returns how much more data there may be outside of Go's heap while writes are accepted.
func (m *memory) spare() int64 {
	limit, outside := int64(m.limit.Load()), int64(m.outside.Load())
	if limit == 0 {
		return math.MaxInt64
	}
	return limit - outside - (int64(m.live.Load())-outside)/memoryResume*100
}

// reserve returns how much memory is kept free.
func (m *memory) reserve() uint64 {
	return (m.limit.Load() - m.outside.Load()) / 100 * (100 - memoryReserve)
}

// shortage describes the shortage, to follow this node's id. It is empty if there is
// none.
func (m *memory) shortage() string {
	if !m.low.Load() {
		return ""
	}
	limit := m.limit.Load()
	return fmt.Sprintf(" uses %d of its %d MiB of memory for data and keeps %d MiB in reserve",
		m.live.Load()>>20, limit>>20, m.reserve()>>20)
}

// forVectors returns how many bytes of vectors may stay in memory, of which resident are
// there. Indexes have priority, because a scan costs more than reading some vectors. ok is
// false if that has hardly changed.
func (m *memory) forVectors(resident int64) (bytes int64, ok bool) {
	limit := int64(m.limit.Load())
	if limit == 0 || m.heap == m.judged {
		return 0, false // only a garbage collection finds out more
	}
	m.judged = m.heap
	bytes = max(0, resident+limit/100*memoryVectors-int64(m.live.Load()+m.indexes))
	if bytes >= m.vectors && bytes-m.vectors < limit/16 {
		return 0, false
	}
	m.vectors = bytes
	return bytes, true
}

// check reports the memory in use, with a warning if it is high.
func (m *memory) check() Check {
	live, limit := m.live.Load()>>20, m.limit.Load()>>20
	c := Check{Name: "memory", Detail: fmt.Sprintf("%d MiB in use", live)}
	if limit == 0 {
		return c
	}
	c.Detail = fmt.Sprintf("%d of %d MiB in use", live, limit)
	switch {
	case m.low.Load():
		c.Warning = fmt.Sprintf("%s, and %d are kept in reserve: only writes that free space are accepted; delete data, or raise GOMEMLIMIT or the limit of the container", c.Detail, m.reserve()>>20)
	case m.above(memoryWarning):
		c.Warning = fmt.Sprintf("%s: when %d MiB are left, writes that make the store larger are refused", c.Detail, m.reserve()>>20)
	}
	return c
}

// collectionDue reports whether to force a garbage collection while memory is low.
// Otherwise deleted data and finished requests could count as in use for minutes. The
// pauses double while offset, that of the store, stays the same.
func (m *memory) collectionDue(offset uint64) bool {
	pause := collectPause
	if offset == m.offset {
		pause = max(pause, m.collected.Sub(m.lowSince))
	}
	return time.Since(m.collected) >= pause
}
