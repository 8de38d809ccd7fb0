package sqlite

import (
	"fmt"
	"math/bits"
	"slices"
)

// The limit of SetCacheLimit applies separately to the page caches of running queries and of Pins, to what these need
// besides their page caches (see queryMemory), and to the idle connections. This memory is outside the Go heap, and is
// freed by closing a connection.
const (
	maxCacheLimit = 256 << 20
	// minPageCache is SQLite's default. It also limits what a sorter keeps in memory.
	minPageCache = 2 << 20
	maxPageCache = 32 << 20
	// maxIdleReaders is how many idle connections the pool retains.
	maxIdleReaders = 16
	// maxIdleMemory is how much memory a connection may hold to return to the pool.
	maxIdleMemory = maxPageCache + 16<<20
)

// SetCacheLimit limits the memory of queries, and of cached pages and statements.
func (q *Queries) SetCacheLimit(bytes int64) {
	q.mu.Lock()
	q.cacheLimit = min(bytes, maxCacheLimit)
	q.mu.Unlock()
	q.memory.setLimit(bytes)
	q.trim()
}

// CacheBytes returns the memory of idle connections.
func (q *Queries) CacheBytes() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.idleBytes()
}

// idleBytes returns the total memory of the idle connections. It is called with mu held.
func (q *Queries) idleBytes() (n int64) {
	for _, c := range q.idle {
		n += c.host.Memory()
	}
	return n
}

// trim evicts the least recently used idle connections until the rest fit in q.cacheLimit.
func (q *Queries) trim() {
	var evicted []*conn
	q.mu.Lock()
	for len(q.idle) > 0 && q.idleBytes() > q.cacheLimit {
		evicted = append(evicted, q.idle[0])
		q.idle = slices.Delete(q.idle, 0, 1)
	}
	q.mu.Unlock()
	for _, c := range evicted {
		_ = c.abandon()
	}
}

// lend reserves memory for the page cache of a query, and returns its size. A query gets up to half of the
// remaining memory. The size is rounded down to a power of two, so that connections rarely have to resize
// their caches.
func (q *Queries) lend() (bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	share := min(max((q.cacheLimit-q.lent)/2, minPageCache), maxPageCache)
	bytes = 1 << (bits.Len64(uint64(share)) - 1)
	q.lent += bytes
	return bytes
}

func (q *Queries) takeBack(bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lent -= bytes
}

// reserveCache reserves a page cache for the queries of r until Close.
func (r *Reader) reserveCache() {
	if r.lent == 0 {
		r.lent = r.readers.lend()
	}
}

// sizeCache gives the connection of a query the page cache that is reserved for it.
func (r *Reader) sizeCache() error {
	if r.borrowed {
		return nil
	}
	return r.c.resizeCache(r.lent)
}

// resizeCache sets the page cache of a read connection to the given size, and its heap limit to that size
// plus readerMemory.
func (c *conn) resizeCache(bytes int64) error {
	if c.cacheBytes == bytes {
		return nil
	}
	if err := c.db.Exec(fmt.Sprintf("PRAGMA cache_size=%d", -bytes>>10)); err != nil {
		return err
	}
	c.cacheBytes = bytes
	c.host.SetSorterMemory(minPageCache)
	c.host.SetHeapLimit(readerMemory + bytes)
	return nil
}
