package hnsw

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

const (
	minM     = 4        // minimum value of Params.M
	maxM     = 64       // maximum value of Params.M
	maxWidth = 2 * maxM // maximum number of links per node in the lowest layer

	// beam is the number of candidates that are expanded at a time, so that the cache misses on their link
	// lists and their neighbors' codes overlap. Compared with expanding one at a time, this scores a few
	// more nodes and has slightly better recall.
	beam = 4
	// upperBeam replaces beam in the upper layers, whose codes are more often in the CPU cache.
	upperBeam = 2

	// entryPoints is the maximum number of nodes from which a search of the lowest layer starts. A search
	// with a small ef uses fewer, because finding them would take a third of its time.
	entryPoints     = 8
	efPerEntryPoint = 6

	// batch is the maximum number of nodes that are scored at a time.
	batch = beam * maxWidth
)

// scratch holds the reusable buffers of a search.
type scratch struct {
	query sq8.Query

	pool        pool                    // candidates to expand
	admitted    pool                    // results of a filtered search
	entryPoints [entryPoints + 1]uint32 // the extra element is for Graph.hub

	// marks holds, for each position, the epoch in which it was last visited. Each walk has a new epoch.
	marks []uint8
	epoch uint8

	positions [batch]uint32 // newly reached positions, to be scored
	nodes     [batch]uint32 // the node numbers of positions in an upper layer
	products  [batch]int32
}

// startWalk begins a walk over a layer with count positions, marking them all as unvisited.
func (s *scratch) startWalk(count int) {
	if len(s.marks) < count {
		s.marks = slices.Grow(s.marks[:0], count)[:count]
		clear(s.marks)
		s.epoch = 0
	}
	s.epoch++
	// The epoch has wrapped around, so old marks would be mistaken for current marks.
	if s.epoch == 0 {
		clear(s.marks)
		s.epoch = 1
	}
}

// addUnvisited appends the unvisited positions in list to s.positions[:n], marks them as visited, and
// returns the new length.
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

// offer offers positions to the pool. It first prefetches the link lists of the positions that qualify,
// because most of them will be expanded soon. It overwrites positions and products.
func (s *scratch) offer(l *layer, positions []uint32, products []int32) {
	n, least := 0, s.pool.minProduct
	products = products[:len(positions)]
	for i, position := range positions {
		product := products[i]
		positions[n], products[n] = position, product
		if product > least { // This compiles to branch-free code.
			n++
		}
	}
	kernel.Prefetch(l.lists, l.width, positions[:n])
	s.pool.offer(positions[:n], products)
}

// next expands the best entries of the pool and returns their unvisited neighbors. ok is false if no
// unexpanded entry has a product >= least.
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
