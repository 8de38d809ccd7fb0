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

	// beam is the number of candidates whose neighbors a search visits in one step, so that the CPU cache
	// misses on their link lists and on the neighbors' vectors overlap. Compared with one candidate per
	// step, this scores a few more nodes and has slightly better recall.
	beam = 4
	// upperBeam is the number of candidates per step in the upper layers. It is lower than beam, because
	// the vectors of these layers are more often in the CPU cache.
	upperBeam = 2

	// entryPoints is the maximum number of nodes from which a search of the lowest layer starts. A search
	// with a small Search.Ef uses fewer, because it would otherwise spend a third of its time finding the
	// entry points.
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

	// marks records which positions the current search of a layer has visited: marks[position] == epoch.
	// Incrementing epoch thus clears all marks at once.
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

// offer adds the positions whose scores are high enough to the candidate pool. It first prefetches their
// link lists, because the search will soon follow most of them. It overwrites the contents of both slices.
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

// next takes the best candidates whose links have not been followed yet, and returns their unvisited
// neighbors. The parameter least is the minimum score of such a candidate. ok is false if no candidate
// qualifies.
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
