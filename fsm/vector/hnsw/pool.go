package hnsw

import (
	"math"
	"math/bits"
)

// pool holds the best positions found so far, best first, and records which have been expanded (had their
// neighbors visited). It serves as both the candidate list of a search and its result.
//
// An entry is packed into one integer. From the highest bits down, it holds the node's integer score,
// inverted so that better entries sort first, then the position, then the expanded flag. The score comes
// from sq8.Query.Compare, and is called a product because it derives from a dot product with the query.
type pool struct {
	entries    []uint64
	limit      int   // maximum number of entries
	minProduct int32 // the score that a new entry must exceed
	// next is the index of the first entry whose neighbors might not have been visited yet.
	next int
}

const expanded = 1

func entry(product int32, position uint32) uint64 {
	return uint64(uint32(product)^math.MaxInt32)<<32 | uint64(position)<<1
}

func positionOf(e uint64) uint32 { return uint32(e) >> 1 }

func productOf(e uint64) int32 { return int32(uint32(e>>32) ^ math.MaxInt32) }

// reset empties the pool and sets its limit.
func (p *pool) reset(limit int) {
	p.entries = p.entries[:0]
	p.limit = limit
	p.minProduct = math.MinInt32
	p.next = 0
}

// full reports whether the pool has reached its limit, so that an insertion evicts the worst entry.
func (p *pool) full() bool { return len(p.entries) == p.limit }

// offer inserts each positions[i] whose score, products[i], exceeds p.minProduct.
func (p *pool) offer(positions []uint32, products []int32) {
	products = products[:len(positions)]
	for i, position := range positions {
		if products[i] > p.minProduct {
			p.insert(products[i], position)
		}
	}
}

// maxShortPool is the pool size up to which a branch-free pass over all entries inserts faster than a
// binary search followed by a copy.
const maxShortPool = 64

// insert adds a position to the pool. The parameter product is the position's score, and must exceed
// p.minProduct. If the pool is full, insert removes the worst entry.
func (p *pool) insert(product int32, position uint32) {
	if !p.full() {
		p.entries = append(p.entries, math.MaxUint64)
	}
	e, entries := entry(product, position), p.entries
	if len(entries) <= maxShortPool {
		previous := uint64(0)
		for i, old := range entries {
			entries[i], previous = min(max(previous, e), old), old
		}
		p.next = 0
	} else {
		at := before(entries, e)
		copy(entries[at+1:], entries[at:])
		entries[at] = e
		p.next = min(p.next, at)
	}
	if p.full() {
		p.minProduct = max(p.minProduct, productOf(entries[len(entries)-1]))
	}
}

// before returns how many entries sort before e. It has no unpredictable branches.
func before(entries []uint64, e uint64) int {
	at := uint(0)
	for size := uint(len(entries)); size > 0; {
		half := (size + 1) / 2
		_, less := bits.Sub64(entries[at+half-1], e, 0)
		at += half & -uint(less)
		size -= half
	}
	return int(at)
}

// expand returns the best entry whose neighbors have not been visited yet, and marks it as expanded.
func (p *pool) expand() (e uint64, ok bool) {
	for i := p.next; i < len(p.entries); i++ {
		if e := p.entries[i]; e&expanded == 0 {
			p.entries[i] = e | expanded
			p.next = i + 1
			return e, true
		}
	}
	p.next = len(p.entries)
	return 0, false
}
