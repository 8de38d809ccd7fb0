package event

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	// cacheExpiry is how long a block that nobody reads stays in the cache.
	cacheExpiry = 10 * time.Second
	// derivedOverhead is the approximate memory that filters attach to an event from a file: the values that
	// they have looked up in it, and the deletion that stands in for it, with its rendered form.
	derivedOverhead = 128 + eventOverhead + renderOverhead
)

// blockID identifies the content of a block. A file that is truncated and written again has blocks with other
// ids, so the cache never needs to be invalidated: blocks that have left the log are no longer asked for.
type blockID struct {
	path string
	cuts int
	block
}

// cachedBlock is a block that is being decoded, or has been decoded.
type cachedBlock struct {
	id    blockID
	ready chan struct{} // closed once events and err are set
	// events is shared by all readers, and must not be modified.
	events []*Event
	err    error

	// The following fields are guarded by blockCache.mu, and are set once the block is decoded.
	cost  int64
	used  time.Time
	place *list.Element
}

// blockCache holds the decoded blocks that were read last, so that readers at nearby offsets share the work of
// reading, decoding and rendering events. It is safe for concurrent use.
type blockCache struct {
	dec     *zstd.Decoder
	limit   func() int64  // returns the memory limit in bytes
	bytes   atomic.Int64  // the cost of the decoded blocks; changes only while mu is held
	decodes atomic.Uint64 // the number of blocks that were read from files

	mu     sync.Mutex
	blocks map[blockID]*cachedBlock
	byUse  list.List // the decoded blocks, from the most to the least recently used
}

func newBlockCache(dec *zstd.Decoder, limit func() int64) *blockCache {
	return &blockCache{dec: dec, limit: limit, blocks: map[blockID]*cachedBlock{}}
}

// get returns the events of the block of seg that has the given index. If several readers ask for a block at once,
// one decodes it and the others wait. Errors are not cached.
func (c *blockCache) get(ctx context.Context, seg *segment, index int) ([]*Event, error) {
	b, found := c.lookUp(blockID{seg.path, seg.cuts, seg.blocks[index]})
	if !found {
		b.events, b.err = c.decode(seg, index)
		c.finish(b)
	}
	select {
	case <-b.ready: // A block that is ready is returned even if ctx has ended.
		return b.events, b.err
	default:
	}
	select {
	case <-b.ready:
		return b.events, b.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// lookUp returns the entry for a block. If found is false, the entry is new, and the caller must decode the block
// and call finish.
func (c *blockCache) lookUp(id blockID) (b *cachedBlock, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	b, found = c.blocks[id]
	switch {
	case !found:
		b = &cachedBlock{id: id, ready: make(chan struct{})}
		c.blocks[id] = b
	case b.place != nil:
		b.used = time.Now()
		c.byUse.MoveToFront(b.place)
	}
	return b, found
}

func (c *blockCache) decode(seg *segment, index int) ([]*Event, error) {
	c.decodes.Add(1)
	f, err := durable.Open(seg.path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return decodeBlock(f, c.dec, seg, index)
}

// finish hands a decoded block to the readers that wait for it, and evicts other blocks to make room for it. A
// block that exceeds the limit by itself stays until the next block or the next call of trim.
func (c *blockCache) finish(b *cachedBlock) {
	defer close(b.ready)
	var cost int64
	for _, e := range b.events {
		cost += e.cost() + derivedOverhead
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if b.err != nil {
		delete(c.blocks, b.id)
		return
	}
	room := c.limit() - cost
	c.evictWhile(func(*cachedBlock) bool { return c.bytes.Load() > room })
	b.cost, b.used, b.place = cost, time.Now(), c.byUse.PushFront(b)
	c.bytes.Add(cost)
}

// trim evicts the blocks that exceed the limit, and those that have not been used after the given time.
func (c *blockCache) trim(unusedSince time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	limit := c.limit()
	c.evictWhile(func(b *cachedBlock) bool { return c.bytes.Load() > limit || !b.used.After(unusedSince) })
}

// evictWhile evicts the least recently used block for as long as obsolete returns true. The caller holds mu.
func (c *blockCache) evictWhile(obsolete func(*cachedBlock) bool) {
	for c.byUse.Len() > 0 {
		b := c.byUse.Back().Value.(*cachedBlock)
		if !obsolete(b) {
			return
		}
		c.byUse.Remove(b.place)
		delete(c.blocks, b.id)
		c.bytes.Add(-b.cost)
	}
}
