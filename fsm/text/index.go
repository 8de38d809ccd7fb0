package text

import (
	"slices"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/cache"
)

// Index holds inverted indexes of immutable rows, each a list of blocks and an entry of a cache.
// It is safe for concurrent use.
//
// New rows become a block when a read needs them. It absorbs the preceding blocks of its window
// that are not much larger, so a window has few blocks and a row is split only a few times.
type Index struct {
	lists cache.Map[atomic.Pointer[Blocks]]
}

// Blocks is consecutive blocks from row 0 on.
type Blocks []*Block

// End returns the first row that is in no block.
func (bs Blocks) End() uint32 {
	if len(bs) == 0 {
		return 0
	}
	return bs[len(bs)-1].End
}

// Blocks returns the blocks of the index with a name. They cover at least the rows below n, if
// the cache has room for them. add adds the content of a row.
func (x *Index) Blocks(c *cache.Cache, name string, n uint32, add func(b *Builder, row uint32)) Blocks {
	e := x.lists.Get(c, name)
	if e == nil {
		return nil
	}
	load := func() Blocks {
		if blocks := e.Value.Load(); blocks != nil {
			return *blocks
		}
		return nil
	}
	if load().End() < n {
		e.Build(func() (bytes int64, done bool) {
			blocks := load()
			if blocks.End() < n {
				blocks, bytes = blocks.grown(n, int(min(maxBuilderBytes, c.MaxStep())), add)
				e.Value.Store(&blocks)
			}
			return bytes, blocks.End() >= n
		})
	}
	return load()
}

// mergeFactor is how many times the rows of a new block another may have, to be absorbed by it.
const mergeFactor = 2

// grown returns a list that covers more of the rows below n, and how many more bytes it has.
func (bs Blocks) grown(n uint32, maxBytes int, add func(b *Builder, row uint32)) (_ Blocks, bytes int64) {
	end, cost := min(n, windowEnd(bs.End())), 0
	for bs.End()%WindowRows != 0 {
		last := bs[len(bs)-1]
		cost += last.cost
		if cost >= maxBytes || end%WindowRows != 0 && last.End-last.First > mergeFactor*(end-last.End) {
			break
		}
		bs, bytes = bs[:len(bs)-1], bytes-last.Bytes()
	}
	b := build(bs.End(), end, maxBytes, add, nil)
	return append(slices.Clip(bs), b), bytes + b.Bytes()
}

// Bytes returns about how much memory the indexes take.
func (x *Index) Bytes() int64 { return x.lists.Bytes() }
