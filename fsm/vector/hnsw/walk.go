package hnsw

import (
	"math"

	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// score returns the integer scores of the nodes at the given positions; a higher score means nearer to the
// query. len(positions) must not exceed the constant batch. The result is valid until the next call.
func (g *Graph) score(s *scratch, l *layer, positions []uint32) []int32 {
	nodes, products := positions, s.products[:len(positions)]
	if l.nodes != nil {
		nodes = s.nodes[:len(positions)]
		for i, position := range positions {
			nodes[i] = l.nodes[position]
		}
	}
	s.query.Compare(g.codes, nodes, products)
	return products
}

// descend searches greedily from the graph's entry point down to the layer with the given number, and
// returns the position that it reaches in that layer.
func (g *Graph) descend(s *scratch, to int) uint32 {
	position := g.entry
	for i := len(g.layers) - 1; i > to; i-- {
		l := g.layers[i]
		position = l.below[g.greedy(s, l, position)]
	}
	return position
}

// greedy repeatedly moves from position to its best neighbor, until no neighbor is better.
func (g *Graph) greedy(s *scratch, l *layer, position uint32) uint32 {
	best := g.score(s, l, []uint32{position})[0]
	for {
		list := l.links(position)
		better := false
		for i, product := range g.score(s, l, list) {
			if product > best {
				best, position, better = product, list[i], true
			}
		}
		if !better {
			return position
		}
	}
}

// entryPoints returns the nodes from which a search of the lowest layer starts: the best nodes found in the
// layer above. A single entry point could be on the wrong side of a gap in the data.
func (g *Graph) entryPoints(s *scratch, ef int) []uint32 {
	if len(g.layers) == 1 {
		return append(s.entryPoints[:0], g.entry)
	}
	l := g.layers[1]
	g.walk(s, l, []uint32{g.descend(s, 1)}, min(entryPoints, 1+ef/efPerEntryPoint))
	nodes := s.entryPoints[:0]
	for _, e := range s.pool.entries {
		nodes = append(nodes, l.nodes[positionOf(e)])
	}
	// Also start from g.hub, the most central node of a Euclidean graph. With other metrics g.hub is None, which
	// is harmless because None marks the end of a list of nodes.
	return append(nodes, g.hub)
}

// walk runs a best-first search of layer l from the given starting positions, and leaves the best ef
// positions in s.pool. It ends when it has visited the neighbors of all positions in the pool.
func (g *Graph) walk(s *scratch, l *layer, from []uint32, ef int) {
	s.startWalk(l.count())
	s.pool.reset(ef)
	positions, ok := s.positions[:s.addUnvisited(from, 0)], true
	for ok {
		s.offer(l, positions, g.score(s, l, positions))
		positions, ok = s.next(l, math.MinInt32)
	}
}

// findHub sets g.hub to the linked node that is nearest to the center of a Euclidean graph, or to None for
// other metrics. Searches use it as an extra entry point. A central node is fairly near to every query, but
// is hard to reach otherwise, because the build deliberately gives it few incoming links; see
// sq8.Quantizer.QueryCode.
func (g *Graph) findHub() {
	g.hub = None
	if g.params.Metric != sq8.Euclidean {
		return
	}
	least := math.Inf(1)
	for node, linked := range g.linked() {
		if offset := g.quantizer.Offset(g.code(uint32(node))); linked && offset < least {
			g.hub, least = uint32(node), offset
		}
	}
}
