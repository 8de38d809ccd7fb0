// Package cache limits the memory of what reads derive from the data: indexes of fields
// and words, and sort orders. A node has one Cache, and sets its limit from the memory
// that the data leaves. Nothing in it is state: a read that is refused an entry scans the
// data instead, with the same result.
//
// The owner of some data keeps its entries in a Map, and fills them by Entry.Build, which
// counts their bytes as they grow. What it has to keep itself gets a Lease.
//
// Eviction is LRU. A build evicts only entries that have been idle for MinIdle, and is
// refused otherwise. So a working set that exceeds the limit stays cached in part and
// is scanned for the rest; plain LRU would rebuild every entry for each use.
package cache

import (
	"container/list"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MinIdle is how long an entry must be unused before it is evicted for another.
	MinIdle = 10 * time.Second
	// resolution is the precision of the LRU order. Hits within it take no lock.
	resolution = 100 * time.Millisecond
)

// Cache accounts for the entries of any number of Maps. It is safe for concurrent use.
type Cache struct {
	start time.Time
	// builds is a semaphore of running builds. It limits the memory that is not counted
	// yet.
	builds chan struct{}

	mu        sync.Mutex // guards what follows; locked before the mutex of a table
	lru       list.List  // of *account, the most recently used first
	stats     Stats
	target    int64         // of the last SetLimit
	holdUntil time.Duration // the limit does not rise before
}

// Stats describes a Cache.
type Stats struct {
	Bytes, Limit int64
	Evictions    uint64 // entries evicted for lack of memory
	Refusals     uint64 // entries not built, or only in part, for lack of memory
}

// account is the part of an Entry that the Cache manages.
type account struct {
	cache  *Cache
	unlink func()       // removes the entry from its Map
	used   atomic.Int64 // Cache.now at the last hit
	listed atomic.Int64 // Cache.now when it was last moved to the front

	// Guarded by cache.mu.
	bytes   int64
	element *list.Element // nil = evicted
}

func (a *account) idle() time.Duration { return a.cache.now() - time.Duration(a.used.Load()) }

// New returns a Cache without a limit.
func New() *Cache {
	c := &Cache{start: time.Now(), builds: make(chan struct{}, runtime.GOMAXPROCS(0))}
	c.SetLimit(math.MaxInt64)
	return c
}

// Stats returns the current statistics.
func (c *Cache) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// MaxStep returns how much a step of a build may add, if it cannot keep to StepBytes. c may be nil.
func (c *Cache) MaxStep() int64 {
	if c == nil {
		return math.MaxInt64
	}
	return max(StepBytes, c.Stats().Limit/8) // see makeRoom
}

// SetLimit sets the limit in bytes, and evicts entries until it is met. After such an
// eviction, higher limits are ignored for MinIdle, so that a limit that fluctuates does
// not cause constant rebuilds.
func (c *Cache) SetLimit(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.target = bytes
	c.setLimit(bytes)
}

// Yield lowers the limit by bytes that the caller is about to allocate, until the next
// SetLimit.
func (c *Cache) Yield(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.setLimit(min(c.stats.Limit, c.target-bytes))
}

func (c *Cache) setLimit(bytes int64) {
	if bytes > c.stats.Limit && c.now() < c.holdUntil {
		return
	}
	c.stats.Limit = max(bytes, 0)
	for c.stats.Bytes > c.stats.Limit {
		c.evict(c.oldest())
		c.holdUntil = c.now() + MinIdle
	}
}

// Clear removes all entries.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.lru.Len() > 0 {
		c.remove(c.oldest())
	}
}

func (c *Cache) now() time.Duration { return time.Since(c.start) }

// touch records a hit.
func (c *Cache) touch(a *account) {
	now := int64(c.now())
	a.used.Store(now)
	if now-a.listed.Load() < int64(resolution) {
		return
	}
	a.listed.Store(now)
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.element != nil {
		c.lru.MoveToFront(a.element)
	}
}

// charge adds to the size of an entry, unless it was evicted.
func (c *Cache) charge(a *account, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.element != nil {
		a.bytes += bytes
		c.stats.Bytes += bytes
	}
}

// admit reports whether an entry may grow.
func (c *Cache) admit(a *account) bool {
	c.touch(a)
	c.mu.Lock()
	defer c.mu.Unlock()
	return a.element != nil && c.makeRoom(0)
}

// The following methods are called with mu held.

// makeRoom evicts idle entries until there is room for bytes and a step of a build, and reports
// whether there is. The last eighth of the limit is left for steps that are running and
// for fluctuations of the limit.
func (c *Cache) makeRoom(bytes int64) bool {
	room := c.stats.Limit - c.stats.Limit/8 - bytes
	if room < 0 {
		c.stats.Refusals++
		return false
	}
	for c.stats.Bytes >= room {
		if !c.evictIfIdle(c.oldest()) {
			return false
		}
	}
	return true
}

// evictIfIdle evicts a, or else counts a refusal. a may be nil.
func (c *Cache) evictIfIdle(a *account) bool {
	if a == nil || a.idle() < MinIdle {
		c.stats.Refusals++
		return false
	}
	c.evict(a)
	return true
}

// oldest returns the least recently used entry; nil = there is none.
func (c *Cache) oldest() *account {
	if last := c.lru.Back(); last != nil {
		return last.Value.(*account)
	}
	return nil
}

// insert adds an entry as the most recently used.
func (c *Cache) insert(a *account, bytes int64, unlink func()) {
	a.cache, a.unlink = c, unlink
	a.used.Store(int64(c.now()))
	a.listed.Store(a.used.Load())
	a.bytes, a.element = bytes, c.lru.PushFront(a)
	c.stats.Bytes += bytes
}

func (c *Cache) evict(a *account) {
	c.stats.Evictions++
	c.remove(a)
}

func (c *Cache) remove(a *account) {
	c.lru.Remove(a.element)
	c.stats.Bytes -= a.bytes
	a.element = nil
	a.unlink()
}
