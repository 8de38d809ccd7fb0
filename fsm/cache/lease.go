package cache

import "time"

// Lease reserves part of a Cache's memory for a structure that its owner stores outside any Map. It is safe
// for concurrent use.
type Lease struct{ account }

// Lease reserves the given number of bytes, or returns nil if there is no room for them. The callback ended
// runs when the Lease is evicted or released, and must neither block nor use the Cache.
func (c *Cache) Lease(bytes int64, ended func()) *Lease {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.makeRoom(bytes) {
		return nil
	}
	l := &Lease{}
	c.insert(&l.account, bytes, ended)
	return l
}

// Use marks the Lease as recently used.
func (l *Lease) Use() { l.cache.touch(&l.account) }

// Idle returns the time since the Lease was last used.
func (l *Lease) Idle() time.Duration { return l.idle() }

// Grow adds bytes to the reservation. If the Cache then exceeds its limit, the next SetLimit evicts
// entries.
func (l *Lease) Grow(bytes int64) { l.cache.charge(&l.account, bytes) }

// Release returns the reserved memory to the Cache. It does nothing if the Lease has already been evicted
// or released.
func (l *Lease) Release() {
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	if l.element != nil {
		l.cache.remove(&l.account)
	}
}
