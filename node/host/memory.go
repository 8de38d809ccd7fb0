package host

import (
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// These thresholds limit the memory that stored data may use, in percent of the memory limit. The rest is a
// reserve with three uses. Running requests and searches allocate memory and leave garbage. A snapshot that is
// being written keeps old versions of changed data alive. A starting node holds both a snapshot and the newest
// log entries. Data outside of Go's heap causes no garbage, so it needs no reserve.
const (
	// memoryWarning is the usage above which operators are warned.
	memoryWarning = 60
	// memoryReserve is the usage above which writes that make the store larger are refused.
	memoryReserve = 70
	// memoryResume is the usage below which writes are accepted again. Caches may fill the memory up to
	// this level.
	memoryResume = 65
	// memoryTables is the percentage of the memory limit that tombstones and idempotency keys may always use,
	// however large the data is.
	memoryTables = 3
	// Vectors that can be reloaded from files stay in memory while the usage is below memoryVectors. At
	// startup they are loaded before the size of the other data is known, so the smaller share
	// memoryVectorsAtStart applies.
	memoryVectors        = 50
	memoryVectorsAtStart = 12
)

// A node refuses writes while its memory is declared low. Refusing writes does not help if the memory is filled
// by running requests rather than by stored data, so two rules apply. First, memory is declared low only if the
// stored data has grown since memory was last sufficient. Second, while requests make the heap size fluctuate,
// the usage is taken to be at most the stored data plus memoryAllowance. The memory amounts below are in percent
// of the memory limit.
const (
	// memoryGrowth is how much the stored data may grow after the usage has exceeded memoryReserve, before
	// writes are refused.
	memoryGrowth = 2
	// memorySwing is the change in heap size between two measurements above which the heap counts as
	// fluctuating.
	memorySwing = 2
	// While the heap size fluctuates, the usage is taken to be at most the stored data plus memoryAllowance.
	memoryAllowance = 10
	// memoryCeiling is the usage above which all memory is counted, even while the heap fluctuates.
	memoryCeiling = 90

	// settleTime is how long the heap size must be stable before all memory is counted again.
	settleTime = 3 * time.Second
	// retention is the factor by which Memory.retained decays with each measurement. Replaced items count
	// as stored data for a while, because a snapshot that is being written may still reference them.
	retention = 0.9
)

// collectPause is the minimum time between two forced garbage collections.
const collectPause = 5 * time.Second

// Memory measures the memory that this process uses for data. Usage, ForTables, Shortage and Check are safe for
// concurrent use; the other methods must be called from a single goroutine.
type Memory struct {
	probe     func() (live, limit uint64)
	live      atomic.Uint64 // bytes in use, without garbage and cached indexes
	offHeap   atomic.Uint64 // the bytes in use outside of Go's heap
	limit     atomic.Uint64 // the limit in bytes, or zero for no limit
	low       atomic.Bool
	tableRoom atomic.Uint64 // the value that ForTables returns

	heap      uint64     // bytes in use in Go's heap, at the last garbage collection
	indexes   uint64     // heap bytes used by cached indexes
	data      uint64     // heap bytes without caches, tombstones and idempotency keys
	tables    uint64     // Held.Tables at the last measurement
	budgeted  uint64     // the value of heap when ForVectors last computed a budget
	vectors   int64      // the current memory budget for vectors, in bytes
	state     storeState // the store's state at the last forced garbage collection
	collected time.Time  // the time of the last forced garbage collection
	lowSince  time.Time

	stored   Stored
	retained float64   // bytes of replaced items that still count as stored data
	roomyAt  float64   // the value of storedPercent when memory was last sufficient
	swung    time.Time // when the heap size last changed by more than memorySwing
}

// storeState holds the store's offset and the size of its tombstones and idempotency keys. If neither value has
// changed, the store has released no memory that a garbage collection could free.
type storeState struct{ offset, tables uint64 }

// NewMemory returns a Memory that measures with probe, which is HeapMemory except in tests.
func NewMemory(probe func() (live, limit uint64)) *Memory { return &Memory{probe: probe} }

// HeapMemory returns what the last garbage collection found in use, and the memory
// limit of the Go runtime (GOMEMLIMIT, or as set by the program).
func HeapMemory() (live, limit uint64) {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(heap)
	if l := debug.SetMemoryLimit(-1); l < math.MaxInt64 {
		limit = uint64(l)
	}
	return heap[0].Value.Uint64(), limit
}

// Held lists the store's memory, in bytes, that is accounted separately from ordinary data in Go's heap.
type Held struct {
	OffHeap uint64 // data outside of the heap, which the runtime's limit does not cover
	Indexes uint64 // cached indexes
	Events  uint64 // cached events
	Tables  uint64 // tombstones and idempotency keys
}

// Measure measures the memory in use.
func (m *Memory) Measure(held Held) {
	heap, limit := m.probe()
	if change := max(heap, m.heap) - min(heap, m.heap); m.heap > 0 && change > limit/100*memorySwing {
		m.swung = time.Now()
	}
	// The heap size changes only at a garbage collection. Update the derived sizes only then, so that they
	// stay consistent with it.
	if heap != m.heap {
		m.heap, m.indexes = heap, min(held.Indexes, heap)
		m.data = heap - min(held.Indexes+held.Events+held.Tables, heap)
	}
	m.tables = held.Tables
	m.tableRoom.Store(tableRoom(m.data, limit))
	if limit > 0 {
		limit += held.OffHeap
	}
	m.offHeap.Store(held.OffHeap)
	m.live.Store(heap - m.indexes + held.OffHeap)
	m.limit.Store(limit)
}

// Stored is the store's own accounting of its memory.
type Stored struct {
	// Bytes is the memory that remains in use after the running requests have ended.
	Bytes int64
	// Released is the total size of all items that were ever replaced or deleted. A restore may reset it.
	Released int64
}

// SetStored records the store's own accounting. It must be called once before each call of UpdateLow.
func (m *Memory) SetStored(s Stored) {
	m.retained = m.retained*retention + float64(max(s.Released-m.stored.Released, 0))
	m.stored = s
}

// storedPercent returns the stored data in Go's heap as a percentage of the heap's limit.
func (m *Memory) storedPercent() float64 {
	limit, offHeap := float64(m.limit.Load()), float64(m.offHeap.Load())
	if limit == 0 {
		return 0
	}
	return 100 * (float64(m.stored.Bytes) + m.retained - offHeap) / (limit - offHeap)
}

// tableRoom returns the memory available for tombstones and idempotency keys: the gap between data and the
// warning threshold, but at least memoryTables percent of limit.
func tableRoom(data, limit uint64) uint64 {
	usable := limit / 100 * memoryWarning
	return max(usable-min(data, usable), limit/100*memoryTables)
}

// ForTables returns how much memory tombstones and idempotency keys may take. Zero means no limit.
func (m *Memory) ForTables() uint64 { return m.tableRoom.Load() }

// Usage returns the bytes in use and their limit at the last measurement. A limit of zero means no limit.
func (m *Memory) Usage() (live, limit uint64) { return m.live.Load(), m.limit.Load() }

// Limit returns the bytes that the process may use, or 0 if that is unknown.
func (m *Memory) Limit() uint64 { return m.limit.Load() }

// Total returns the bytes in use at the last measurement. Unlike Usage, it includes the cached indexes.
func (m *Memory) Total() int64 { return int64(m.heap + m.offHeap.Load()) }

// UpdateLow decides from the last measurement whether memory is low.
func (m *Memory) UpdateLow() {
	m.low.Store(m.short())
	if !m.low.Load() && !m.above(memoryReserve) {
		m.roomyAt = m.storedPercent()
	}
}

// short reports whether the last measurement requires refusing writes.
func (m *Memory) short() bool {
	growth := m.storedPercent() - m.roomyAt
	if m.low.Load() {
		return m.above(memoryResume) && growth > memoryResume-memoryReserve
	}
	return m.above(memoryReserve) && growth > memoryGrowth && !m.transient()
}

// transient reports whether high memory usage is probably caused by running requests rather than by stored data.
// That is assumed if the heap size has fluctuated recently, the usage is at most memoryCeiling, and the stored
// data plus memoryAllowance stays within memoryReserve.
func (m *Memory) transient() bool {
	if time.Since(m.swung) >= settleTime || m.above(memoryCeiling) {
		return false
	}
	return !m.exceeds(uint64(m.stored.Bytes), memoryReserve-memoryAllowance)
}

// ForCaches returns how many bytes of Go's heap are available for caches.
func (m *Memory) ForCaches() int64 {
	limit, offHeap := int64(m.limit.Load()), int64(m.offHeap.Load())
	if limit == 0 {
		return math.MaxInt64
	}
	return max(0, (limit-offHeap)/100*memoryResume-(int64(m.live.Load())-offHeap))
}

// above reports whether Go's heap uses more than the given percentage of its limit.
func (m *Memory) above(percent int) bool { return m.exceeds(m.live.Load(), percent) }

// exceeds is like above, but tests bytes instead of the measured usage. bytes includes the memory outside
// of the heap.
func (m *Memory) exceeds(bytes uint64, percent int) bool {
	limit, offHeap := int64(m.limit.Load()), int64(m.offHeap.Load())
	return limit > 0 && int64(bytes)-offHeap > (limit-offHeap)/100*int64(percent)
}

// Headroom returns how many more bytes can be allocated outside of Go's heap before writes are refused.
//
// It returns 0 only while memory is declared low, because a headroom of 0 can make a vector collection drop its
// index. Before memory is declared low, that would be premature: the heap may be filled by caches and running
// requests, whose memory will be freed.
func (m *Memory) Headroom() int64 {
	limit, offHeap := int64(m.limit.Load()), int64(m.offHeap.Load())
	if limit == 0 {
		return math.MaxInt64
	}
	if m.low.Load() {
		return 0
	}
	return max(limit-offHeap-(int64(m.live.Load())-offHeap)/memoryResume*100, 1)
}

// reserve returns how much memory is kept free.
func (m *Memory) reserve() uint64 {
	return (m.limit.Load() - m.offHeap.Load()) / 100 * (100 - memoryReserve)
}

// Shortage describes a memory shortage, as a phrase to append to this node's id. It returns "" if memory is
// not low.
func (m *Memory) Shortage() string {
	if !m.low.Load() {
		return ""
	}
	limit := m.limit.Load()
	return fmt.Sprintf(" uses %d of its %d MiB of memory and keeps %d MiB in reserve",
		m.live.Load()>>20, limit>>20, m.reserve()>>20)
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
	bytes = max(0, resident+limit/100*memoryVectors-int64(m.live.Load()+m.indexes))
	if bytes >= m.vectors && bytes-m.vectors < limit/16 {
		return 0, false
	}
	m.vectors = bytes
	return bytes, true
}

// Check reports the memory in use, with a warning if it is high.
func (m *Memory) Check() Check {
	live, limit := m.live.Load()>>20, m.limit.Load()>>20
	c := Check{Name: "memory", Detail: fmt.Sprintf("%d MiB in use", live)}
	if limit == 0 {
		return c
	}
	c.Detail = fmt.Sprintf("%d of %d MiB in use", live, limit)
	switch {
	case m.low.Load():
		c.Warning = fmt.Sprintf("%s, and %d are kept in reserve: only writes that free space are accepted; "+
			"free what `kissvdb status --memory` shows, or raise GOMEMLIMIT or the limit of the container",
			c.Detail, m.reserve()>>20)
	case m.above(memoryWarning):
		c.Warning = fmt.Sprintf("%s: when %d MiB are left, writes that make the store larger are refused",
			c.Detail, m.reserve()>>20)
	}
	return c
}

// CollectionDue reports whether to force a garbage collection. A collection is due before memory is
// declared low, and at intervals while it is low. Otherwise deleted data and finished requests could count
// as in use for minutes. offset is the store's current offset. The intervals double as long as the store
// does not change.
func (m *Memory) CollectionDue(offset uint64) bool {
	pause := collectPause
	if m.state == (storeState{offset, m.tables}) {
		pause = max(pause, m.collected.Sub(m.lowSince))
	}
	return m.short() && (!m.low.Load() || time.Since(m.collected) >= pause)
}

// Collect forces a garbage collection. The caller must have evicted the vectors. offset is the store's
// current offset.
func (m *Memory) Collect(offset uint64) {
	runtime.GC()
	m.vectors, m.state, m.collected = 0, storeState{offset, m.tables}, time.Now()
	if !m.low.Load() {
		m.lowSince = m.collected
	}
}

// NextCollection returns a channel that is closed after the next garbage collection.
func NextCollection() <-chan struct{} {
	done := make(chan struct{})
	runtime.AddCleanup(new(*byte), func(done chan struct{}) { close(done) }, done)
	return done
}
