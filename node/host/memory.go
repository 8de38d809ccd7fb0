package host

import (
	"fmt"
	"math"
	"runtime"
	"runtime/metrics"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/internal/resources"
)

// Memory answers two kinds of questions from two sources. What the node may store follows from the stores' own
// accounting (see Stored), so that requests, connections and snapshots have no influence on it. What the caches
// may take follows from the size of the heap, so that they make way for everything else.

// These thresholds apply to the stored data, in percent of the memory that is available to it.
const (
	// memoryWarning is the size above which operators are warned.
	memoryWarning = 60
	// memoryFull is the size above which writes that make the store larger are refused. The rest is a reserve.
	// Requests may take an eighth of the memory. The remainder is for garbage, for the old versions that a running
	// snapshot keeps alive, and for the log entries of a node that starts or catches up.
	memoryFull = 70
	// memoryTables is the share that tombstones and idempotency keys may always use, however large the data is.
	memoryTables = 3
)

// A node needs about baseBytes without any data, mostly for the newest log entries and events. This counts toward
// the thresholds, but with at most 1/baseShare of the memory.
const (
	baseBytes = 8 << 20
	baseShare = 16
)

// These thresholds apply to the heap, in percent of its limit.
const (
	// memoryCaches is the level up to which caches may fill the heap.
	memoryCaches = 65
	// memoryCrowded is the level above which the node frees all that it can load or compute again.
	memoryCrowded = 70
	// memoryExhausted is the level above which the node ends requests that keep old versions of the data alive.
	memoryExhausted = 90
	// Vectors that can be reloaded from files stay in memory while the usage is below memoryVectors. At
	// startup they are loaded before the size of the other data is known, so the smaller share
	// memoryVectorsAtStart applies.
	memoryVectors        = 50
	memoryVectorsAtStart = 12
)

// Memory measures the memory of this process. Measure, Total and ForVectors must be called from a single goroutine.
// The other methods are safe for concurrent use.
type Memory struct {
	probe   func() (live, limit uint64)
	total   func() uint64
	live    atomic.Uint64 // bytes in use, without garbage, cached indexes and waiting requests
	offHeap atomic.Uint64 // the bytes in use outside of Go's heap
	limit   atomic.Uint64 // the limit in bytes, or zero for no limit
	level   atomic.Pointer[level]

	heap     uint64 // bytes in use in Go's heap, at the last garbage collection
	indexes  uint64 // heap bytes used by cached indexes
	waiting  uint64 // heap bytes used by waiting requests
	budgeted uint64 // the value of heap when ForVectors last computed a budget
	vectors  int64  // the current memory budget for vectors, in bytes
}

// NewMemory returns a Memory that measures the heap with probe, which is HeapMemory except in tests. total returns
// the memory limit of the whole process, of which the heap gets what is not in use outside of it. If total is nil,
// the heap's limit is used instead.
func NewMemory(probe func() (live, limit uint64), total func() uint64) *Memory {
	m := &Memory{probe: probe, total: total}
	m.level.Store(&level{})
	return m
}

// HeapMemory returns what the last garbage collection found in use, and the memory
// limit of the Go runtime (GOMEMLIMIT, or as set by the program).
func HeapMemory() (live, limit uint64) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(heap)
	if l := resources.HeapLimit(); l < math.MaxInt64 {
		limit = uint64(l)
	}
	return heap[0].Value.Uint64(), limit
}

// Stored is the stores' own accounting of the memory that they cannot give up, in bytes.
type Stored struct {
	Data        int64 // keys, documents and vectors in Go's heap
	Tables      int64 // tombstones and idempotency keys
	Transaction int64 // the statements of the open SQL transaction
	// Outside is the memory outside of Go's heap: the indexes of large vector collections, and the connection that
	// writes SQL. It causes no garbage, so it needs no reserve.
	Outside int64
}

// level says how far the stored data fills the memory.
type level struct {
	Stored
	room int64 // the bytes of Go's heap that remain beside Stored.Outside, or zero if there is no limit
}

// share returns the given percentage of the room.
func (l *level) share(percent int64) int64 { return l.room / 100 * percent }

// used returns the bytes of Go's heap that count toward the thresholds.
func (l *level) used() int64 {
	return l.Data + l.Tables + l.Transaction + min(baseBytes, l.room/baseShare)
}

// above reports whether more than the given percentage of the room is used.
func (l *level) above(percent int64) bool { return l.room > 0 && l.used() > l.share(percent) }

// mebibytes returns the used memory, the limit and the reserve in MiB, for messages.
func (l *level) mebibytes() (used, limit, reserve int64) {
	return (l.used() + l.Outside) >> 20, (l.room + l.Outside) >> 20, l.share(100-memoryFull) >> 20
}

// SetStored records what the stores hold, which alone determines Shortage and ForTables.
func (m *Memory) SetStored(s Stored) {
	_, limit := m.probe()
	room := int64(limit)
	if room > 0 && m.total != nil {
		// Running SQL queries lower the heap's limit too, but must not lower the room for data.
		room = max(room, int64(m.total())-s.Outside)
	}
	m.level.Store(&level{Stored: s, room: room})
}

// ForTables returns how much memory tombstones and idempotency keys may take: the gap between the data and the
// warning threshold, but at least memoryTables percent. Zero means no limit.
func (m *Memory) ForTables() uint64 {
	l := m.level.Load()
	return uint64(max(l.share(memoryWarning)-l.Data, l.share(memoryTables)))
}

// ForData returns by how many bytes the data can grow before there is a Shortage, and at least 1. Tombstones and
// idempotency keys make way for it. Zero means no limit.
func (m *Memory) ForData() int64 {
	l := m.level.Load()
	if l.room == 0 {
		return 0
	}
	yielding := max(l.Tables-l.share(memoryTables), 0)
	return max(l.share(memoryFull)-l.used()+yielding, 1)
}

// Shortage describes a lack of memory for more data, as a phrase to append to this node's id. It returns "" if
// there is room.
func (m *Memory) Shortage() string {
	l := m.level.Load()
	if !l.above(memoryFull) {
		return ""
	}
	used, limit, reserve := l.mebibytes()
	return fmt.Sprintf(" uses %d of its %d MiB of memory and keeps %d MiB in reserve", used, limit, reserve)
}

// Check reports the memory in use, with a warning if the data takes much of it.
func (m *Memory) Check() Check {
	live, limit := m.Usage()
	c := Check{Name: "memory", Detail: fmt.Sprintf("%d MiB in use", live>>20)}
	if limit > 0 {
		c.Detail = fmt.Sprintf("%d of %d MiB in use", live>>20, limit>>20)
	}
	l := m.level.Load()
	used, room, reserve := l.mebibytes()
	switch {
	case l.above(memoryFull):
		c.Warning = fmt.Sprintf("%d of %d MiB in use, and %d are kept in reserve: only writes that free space are "+
			"accepted; free what `kissvdb status --memory` shows, or raise GOMEMLIMIT or the limit of the container",
			used, room, reserve)
	case l.above(memoryWarning):
		c.Warning = fmt.Sprintf("%d of %d MiB in use: when %d MiB are left, writes that make the store larger are refused",
			used, room, reserve)
	}
	return c
}

// Held lists the store's memory, in bytes, that Measure cannot learn from the size of the heap.
type Held struct {
	OffHeap uint64 // data outside of the heap, which the runtime's limit does not cover
	Indexes uint64 // cached indexes
	// Waiting is the memory of the requests that wait for their admission. It comes from the reserve. If it displaced
	// the indexes, an overload would make each request more expensive.
	Waiting uint64
}

// Measure measures the memory in use.
func (m *Memory) Measure(held Held) {
	heap, limit := m.probe()
	// The heap size changes only at a garbage collection. Update the sizes of its parts only then, so that they
	// stay consistent with the heap size.
	if heap != m.heap {
		m.heap, m.indexes = heap, min(held.Indexes, heap)
		m.waiting = min(held.Waiting, limit/8, heap-m.indexes)
	}
	if limit > 0 {
		limit += held.OffHeap
	}
	m.offHeap.Store(held.OffHeap)
	m.live.Store(heap - m.indexes - m.waiting + held.OffHeap)
	m.limit.Store(limit)
}

// Usage returns the bytes in use and their limit at the last measurement. A limit of zero means no limit.
func (m *Memory) Usage() (live, limit uint64) { return m.live.Load(), m.limit.Load() }

// Limit returns the bytes that the process may use, or 0 if that is unknown.
func (m *Memory) Limit() uint64 { return m.limit.Load() }

// Total returns the bytes in use at the last measurement. Unlike Usage, it includes the cached indexes
// and the waiting requests.
func (m *Memory) Total() int64 { return int64(m.heap + m.offHeap.Load()) }

// heapUsage is like Usage, but leaves out the memory outside of Go's heap.
func (m *Memory) heapUsage() (live, limit int64) {
	live, limit, offHeap := int64(m.live.Load()), int64(m.limit.Load()), int64(m.offHeap.Load())
	return live - offHeap, max(limit-offHeap, 0)
}

// Crowded reports whether the heap is so full that the node should free all that it can load or compute again.
func (m *Memory) Crowded() bool { return m.heapAbove(memoryCrowded) }

// Exhausted reports whether the heap is about to exceed its limit.
func (m *Memory) Exhausted() bool { return m.heapAbove(memoryExhausted) }

func (m *Memory) heapAbove(percent int64) bool {
	live, limit := m.heapUsage()
	return limit > 0 && live > limit/100*percent
}

// ForCaches returns how many bytes of Go's heap are available for caches.
func (m *Memory) ForCaches() int64 {
	live, limit := m.heapUsage()
	if limit == 0 {
		return math.MaxInt64
	}
	return max(0, limit/100*memoryCaches-live)
}

// Headroom returns how many more bytes can be allocated outside of Go's heap before the heap gets crowded.
//
// It returns 0 only during a Shortage, because a headroom of 0 can make a vector collection drop its index. That
// would be premature if the heap is filled by caches and running requests, whose memory will be freed.
func (m *Memory) Headroom() int64 {
	live, limit := m.heapUsage()
	if limit == 0 {
		return math.MaxInt64
	}
	if m.level.Load().above(memoryFull) {
		return 0
	}
	return max(limit-live/memoryCaches*100, 1)
}

// ForVectorsAtStart returns how many bytes of vectors may stay in memory before the first measurement. Zero
// means no limit.
func (m *Memory) ForVectorsAtStart() int64 {
	_, limit := m.probe()
	return int64(limit / 100 * memoryVectorsAtStart)
}

// ForVectors returns how many bytes of vectors may stay in memory. resident is how many bytes are in memory now.
// Cached indexes take priority over vectors, because a scan without an index costs more than reading some
// vectors from disk. ok is false if the caller should keep the previous budget, because the budget has hardly
// changed.
func (m *Memory) ForVectors(resident int64) (bytes int64, ok bool) {
	limit := int64(m.limit.Load())
	if limit == 0 || m.heap == m.budgeted {
		return 0, false // only a garbage collection yields a new measurement
	}
	m.budgeted = m.heap
	if !m.Crowded() {
		bytes = max(0, resident+limit/100*memoryVectors-int64(m.live.Load()+m.indexes))
	}
	if bytes >= m.vectors && bytes-m.vectors < limit/16 {
		return 0, false
	}
	m.vectors = bytes
	return bytes, true
}

// NextCollection returns a channel that is closed after the next garbage collection.
func NextCollection() <-chan struct{} {
	done := make(chan struct{})
	runtime.AddCleanup(new(*byte), func(done chan struct{}) { close(done) }, done)
	return done
}
