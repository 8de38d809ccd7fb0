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

// Thresholds of the memory that data may use, in percent of the limit. The rest is for
// running requests and searches and their garbage, for snapshots, which hold on to data
// that changes meanwhile, and for the next start, which holds a snapshot and the newest
// log entries. Data outside of Go's heap causes no garbage, so it needs no reserve.
const (
	memoryWarning = 60 // operators are warned
	memoryReserve = 70 // writes that make the store larger are refused
	memoryResume  = 65 // they are accepted again; caches may fill the memory up to here
	memoryTables  = 3  // tombstones and idempotency keys get this much even if the data leaves less
	// Vectors that are also in files stay in memory up to this share. At a start
	// they are loaded before the size of the other data is known, so the share is smaller.
	memoryVectors        = 50
	memoryVectorsAtStart = 12
)

// Refusing writes does not make running requests smaller. So memory becomes low only if the store
// has grown since there last was room. And while requests make the heap swing, what is not stored
// counts only up to an allowance. The shares are in percent of the limit.
const (
	memoryGrowth    = 2  // by which the store may grow while there is no room
	memorySwing     = 2  // a change of the heap by more than this is a swing
	memoryAllowance = 10 // what is not stored counts up to here
	memoryCeiling   = 90 // above it, everything counts

	settleTime = 3 * time.Second // without a swing, after which everything counts
	// retention is the part of the replaced items that still counts as stored one measurement later.
	// A snapshot that is being written may hold them.
	retention = 0.9
)

// collectPause is the minimum time between two forced garbage collections.
const collectPause = 5 * time.Second

// Memory measures the memory that this process uses for data. Usage, ForTables, Shortage and Check
// are safe for concurrent use; the other methods belong to one goroutine.
type Memory struct {
	probe     func() (live, limit uint64)
	live      atomic.Uint64 // bytes in use, without garbage and cached indexes
	offHeap   atomic.Uint64 // those outside of Go's heap
	limit     atomic.Uint64 // 0 = no limit
	low       atomic.Bool
	tableRoom atomic.Uint64 // see ForTables

	heap      uint64     // bytes in use in Go's heap, at the last garbage collection
	indexes   uint64     // those of cached indexes
	data      uint64     // those that are neither caches nor tables
	tables    uint64     // Held.Tables at the last measurement
	budgeted  uint64     // heap when the memory for vectors was last determined
	vectors   int64      // memory for vectors
	state     storeState // at the last forced collection
	collected time.Time  // when that was
	lowSince  time.Time

	stored   Stored
	retained float64   // bytes of replaced items that count as stored
	roomyAt  float64   // storedPercent when there last was room
	swung    time.Time // when the heap last swung
}

// storeState changes whenever the store may have released memory.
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

// Held is the memory of the store that is not simply data in Go's heap, in bytes.
type Held struct {
	OffHeap uint64 // data outside of the heap, and so not in the limit of the runtime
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
	if heap != m.heap { // all sizes must be of the same moment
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

// Stored is what the store knows of its own memory.
type Stored struct {
	Bytes    int64 // that outlast the running requests
	Released int64 // bytes of all items that were ever replaced or deleted; a restore may reset it
}

// SetStored is called once for each call of UpdateLow.
func (m *Memory) SetStored(s Stored) {
	m.retained = m.retained*retention + float64(max(s.Released-m.stored.Released, 0))
	m.stored = s
}

// storedPercent returns the share of the store in the memory that Go's heap may take.
func (m *Memory) storedPercent() float64 {
	limit, offHeap := float64(m.limit.Load()), float64(m.offHeap.Load())
	if limit == 0 {
		return 0
	}
	return 100 * (float64(m.stored.Bytes) + m.retained - offHeap) / (limit - offHeap)
}

// tableRoom returns what data leaves of a heap with this limit before operators are warned.
func tableRoom(data, limit uint64) uint64 {
	usable := limit / 100 * memoryWarning
	return max(usable-min(data, usable), limit/100*memoryTables)
}

// ForTables returns how much memory tombstones and idempotency keys may take; 0 = no limit.
func (m *Memory) ForTables() uint64 { return m.tableRoom.Load() }

// Usage returns the bytes in use and their limit at the last measurement; 0 = no limit.
func (m *Memory) Usage() (live, limit uint64) { return m.live.Load(), m.limit.Load() }

// Limit returns the bytes that the process may use, or 0 if that is unknown.
func (m *Memory) Limit() uint64 { return m.limit.Load() }

// Total returns the bytes in use at the last measurement, with the cached indexes.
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

// transient reports whether a shortage is attributed to running requests.
func (m *Memory) transient() bool {
	if time.Since(m.swung) >= settleTime || m.above(memoryCeiling) {
		return false
	}
	return !m.exceeds(uint64(m.stored.Bytes), memoryReserve-memoryAllowance)
}

// ForCaches returns how much of Go's heap the data leaves to caches.
func (m *Memory) ForCaches() int64 {
	limit, offHeap := int64(m.limit.Load()), int64(m.offHeap.Load())
	if limit == 0 {
		return math.MaxInt64
	}
	return max(0, (limit-offHeap)/100*memoryResume-(int64(m.live.Load())-offHeap))
}

// above reports whether more than this share is in use of the memory that Go's heap may
// take.
func (m *Memory) above(percent int) bool { return m.exceeds(m.live.Load(), percent) }

// exceeds is like above for a number of bytes, which include those outside of the heap.
func (m *Memory) exceeds(bytes uint64, percent int) bool {
	limit, offHeap := int64(m.limit.Load()), int64(m.offHeap.Load())
	return limit > 0 && int64(bytes)-offHeap > (limit-offHeap)/100*int64(percent)
}

// Headroom returns how much more data there may be outside of Go's heap while writes are accepted.
// The result is positive unless memory is low: until then, the heap may contain caches and running
// requests, which are no reason to drop a vector index.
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

// Shortage describes the shortage, to follow this node's id. It is empty if there is
// none.
func (m *Memory) Shortage() string {
	if !m.low.Load() {
		return ""
	}
	limit := m.limit.Load()
	return fmt.Sprintf(" uses %d of its %d MiB of memory and keeps %d MiB in reserve",
		m.live.Load()>>20, limit>>20, m.reserve()>>20)
}

// ForVectorsAtStart is ForVectors before the first measurement; 0 = no limit.
func (m *Memory) ForVectorsAtStart() int64 {
	_, limit := m.probe()
	return int64(limit / 100 * memoryVectorsAtStart)
}

// ForVectors returns how many bytes of vectors may stay in memory, given that resident
// bytes do now. Indexes have priority, because a scan costs more than reading some vectors.
// ok is false if the result has hardly changed.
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

// CollectionDue reports whether to force a garbage collection: before memory is declared low,
// and at intervals while it is. Otherwise deleted data and finished requests could count as in
// use for minutes. The intervals double while the store, which is at offset, stays the same.
func (m *Memory) CollectionDue(offset uint64) bool {
	pause := collectPause
	if m.state == (storeState{offset, m.tables}) {
		pause = max(pause, m.collected.Sub(m.lowSince))
	}
	return m.short() && (!m.low.Load() || time.Since(m.collected) >= pause)
}

// Collect forces a garbage collection after the vectors were evicted, at an offset of the store.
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
