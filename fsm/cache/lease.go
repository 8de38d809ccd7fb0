package cache

import "time"

// Lease is memory of the Cache for something that its owner keeps, in place of a Map. It is safe for
// concurrent use.
type Lease struct{ account }

// Lease reserves bytes, or returns nil if there is no room for them. When the Lease is evicted or
// released, ended is called. It must neither block nor use the Cache.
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

// Use records a hit.
func (l *Lease) Use() { l.cache.touch(&l.account) }

// Idle returns the time since the last hit.
func (l *Lease) Idle() time.Duration { return l.idle() }

// Grow adds to the reserved bytes. An excess over the limit is evicted by the next SetLimit.
func (l *Lease) Grow(bytes int64) { l.cache.charge(&l.account, bytes) }

// Release ends the Lease, unless it has ended.
func (l *Lease) Release() {
	l.cache.mu.Lock()
	defer l.cache.mu.Unlock()
	if l.element != nil {
		l.cache.remove(&l.account)
	}
}
