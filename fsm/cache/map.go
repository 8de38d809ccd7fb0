package cache

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"
)

const (
	// MaxEntries is the maximum number of entries in a Map. Clients choose the keys, and
	// should not fill a large node with indexes of fields that do not exist.
	MaxEntries = 256
	// StepBytes is about how much a step of a build should add.
	StepBytes = 64 << 10
	// entryOverhead is the approximate memory for an entry in the LRU list and in its Map.
	entryOverhead = 256
)

// Map holds the entries that are derived from one piece of data. They leave the Cache
// when the Map is garbage collected, so they must not refer to it or to what contains
// it. The zero value is empty. A Map is safe for concurrent use.
type Map[V any] struct {
	table atomic.Pointer[table[V]]
}

type table[V any] struct {
	cache   *Cache
	mu      sync.RWMutex
	entries map[string]*Entry[V] // changed with both mu and cache.mu held
}

// Entry is a cached value. It remains usable after its eviction, but cannot grow.
type Entry[V any] struct {
	// Value starts as the zero value. It must synchronize its readers with Build.
	Value V

	account
	building sync.Mutex
}

// Get returns the entry of a key, or a new one; nil if there is no room for that. c must
// be the same in all calls; nil = a Cache without a limit.
func (m *Map[V]) Get(c *Cache, key string) *Entry[V] {
	t := m.table.Load()
	if t == nil {
		t = m.init(c)
	}
	t.mu.RLock()
	e := t.entries[key]
	t.mu.RUnlock()
	if e == nil {
		return t.add(strings.Clone(key))
	}
	t.cache.touch(&e.account)
	return e
}

func (m *Map[V]) init(c *Cache) *table[V] {
	if c == nil {
		c = New()
	}
	if t := (&table[V]{cache: c}); m.table.CompareAndSwap(nil, t) {
		runtime.AddCleanup(m, (*table[V]).clear, t)
	}
	return m.table.Load()
}

// Bytes returns the size of all entries.
func (m *Map[V]) Bytes() (n int64) {
	t := m.table.Load()
	if t == nil {
		return 0
	}
	t.cache.mu.Lock()
	defer t.cache.mu.Unlock()
	for _, e := range t.entries {
		n += e.bytes
	}
	return n
}

func (t *table[V]) add(key string) *Entry[V] {
	c := t.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := t.entries[key]; e != nil {
		return e
	}
	if !c.makeRoom(0) || len(t.entries) == MaxEntries && !c.evictIfIdle(t.oldest()) {
		return nil
	}
	e := &Entry[V]{}
	c.insert(&e.account, int64(unsafe.Sizeof(*e))+int64(len(key))+entryOverhead, func() { t.delete(key) })

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries == nil {
		t.entries = map[string]*Entry[V]{}
	}
	t.entries[key] = e
	return e
}

// oldest returns the least recently used entry. It is called with cache.mu held.
func (t *table[V]) oldest() (a *account) {
	for _, e := range t.entries {
		if a == nil || e.used.Load() < a.used.Load() {
			a = &e.account
		}
	}
	return a
}

// delete is called with cache.mu held.
func (t *table[V]) delete(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.entries, key)
	if len(t.entries) == 0 {
		t.entries = nil // maps do not shrink
	}
}

func (t *table[V]) clear() {
	t.cache.mu.Lock()
	defer t.cache.mu.Unlock()
	for _, e := range t.entries {
		t.cache.remove(&e.account)
	}
}

// Build calls step until it is done. step extends Value and returns by how many bytes that
// has grown or shrunk. Build first waits for other builds of the entry, so the first step
// may find nothing to do. It returns early, perhaps without any step, if the Cache has no
// room or all processors are building.
func (e *Entry[V]) Build(step func() (bytes int64, done bool)) {
	e.building.Lock()
	defer e.building.Unlock()
	c := e.cache
	select {
	case c.builds <- struct{}{}:
		defer func() { <-c.builds }()
	default:
		return
	}
	for done := false; !done && c.admit(&e.account); {
		var bytes int64
		bytes, done = step()
		c.charge(&e.account, bytes)
	}
}
