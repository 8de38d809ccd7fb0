package hnsw

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

const (
	minM     = 4        // minimum number of links of a node above the lowest layer
	maxM     = 64       // maximum number
	maxWidth = 2 * maxM // maximum number in the lowest layer

	// beam is how many candidates are expanded at a time, so that the cache misses of
	// their lists and of their neighbours' codes overlap. This scores a few more nodes
	// than one at a time, and finds slightly more.
	beam = 4
	// upperBeam is beam above the lowest layer, where the codes are more often in the cache.
	upperBeam = 2

	// entryPoints is how many nodes a search of the lowest layer starts from at most. A narrow
	// search has fewer, because finding them would take a third of its time.
	entryPoints     = 8
	efPerEntryPoint = 6

	// batch is how many nodes are scored at a time at most.
	batch = beam * maxWidth
)

// scratch is the memory of a search.
type scratch struct {
	query sq8.Query

	pool        pool                    // candidates
	admitted    pool                    // results of a filtered search
	entryPoints [entryPoints + 1]uint32 // with the hub

	marks []uint8 // epoch in which a position was last visited
	epoch uint8

	positions [batch]uint32 // links that were not visited before
	nodes     [batch]uint32 // their nodes, if the numbers differ
	products  [batch]int32
}

// startWalk marks all of count positions as not visited.
func (s *scratch) startWalk(count int) {
	if len(s.marks) < count {
		s.marks = slices.Grow(s.marks[:0], count)[:count]
		clear(s.marks)
		s.epoch = 0
	}
	s.epoch++
	if s.epoch == 0 { // marks from 256 searches ago would be valid
		clear(s.marks)
		s.epoch = 1
	}
}

// addUnvisited appends the positions of list that were not visited to the first n of
// s.positions, and returns the new number.
func (s *scratch) addUnvisited(list []uint32, n int) int {
	marks, epoch := s.marks, s.epoch
	for _, position := range list {
		if position == None {
			break
		}
		mark := marks[position]
		marks[position] = epoch
		s.positions[n&(batch-1)] = position
		if mark != epoch {
			n++
		}
	}
	return n
}

// offer adds positions to the pool. It first prefetches the lists of those that are good enough,
// because most of them are expanded soon. It overwrites its arguments.
func (s *scratch) offer(l *layer, positions []uint32, products []int32) {
	n, least := 0, s.pool.minProduct
	products = products[:len(positions)]
	for i, position := range positions {
		product := products[i]
		positions[n], products[n] = position, product
		if product > least { // compiles without a branch
			n++
		}
	}
	kernel.Prefetch(l.lists, l.width, positions[:n])
	s.pool.offer(positions[:n], products)
}

// next expands the best entries of the pool and returns their neighbours that were not
// visited. ok is false if no entry with a product of at least least is left.
func (s *scratch) next(l *layer, least int32) (positions []uint32, ok bool) {
	var from [beam]uint32
	count, limit := 0, beam
	if l.nodes != nil {
		limit = upperBeam
	}
	for ; count < limit; count++ {
		e, ok := s.pool.expand()
		if !ok || productOf(e) < least {
			break
		}
		from[count] = positionOf(e)
	}
	n := 0
	for _, position := range from[:count] {
		n = s.addUnvisited(l.list(position), n)
	}
	return s.positions[:n], count > 0
}
