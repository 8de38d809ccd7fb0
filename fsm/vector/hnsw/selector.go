package hnsw

import (
	"cmp"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// selector chooses the links of a node. A candidate becomes a link unless it is nearer
// to a better link than to the node, so that links lead in all directions (Malkov and
// Yashunin, algorithm 4, with pruned connections kept). It uses the products of codes,
// so that the rows need not be in memory.
type selector struct {
	b          *builder
	layer      *layer
	node       uint32
	candidates []linkCandidate
	chosen     []linkCandidate

	vector   []float32 // what the code of a node represents
	query    sq8.Query
	nodes    []uint32
	products []int32
	tested   []int
}

// linkCandidate is a candidate for a link.
type linkCandidate struct {
	position uint32
	node     uint32
	product  float32 // with the node
	kept     bool    // was chosen before, so it need not be tested against others that were
	ruledOut bool    // nearer to a better candidate than to the node
}

// blockSize is how many candidates are checked at a time. Often there are enough links
// among the first.
const blockSize = 64

// start starts to choose the links of a node in a layer.
func (s *selector) start(l *layer, node uint32) {
	s.layer, s.node = l, node
	s.candidates, s.chosen = s.candidates[:0], s.chosen[:0]
}

// add adds a candidate.
func (s *selector) add(position uint32, kept bool) {
	s.candidates = append(s.candidates, linkCandidate{position: position, node: s.layer.node(position), kept: kept})
}

// choose returns up to limit candidates, best first. If there are fewer than least, the
// best of those ruled out are added, because rows of very different norms rule out
// nearly all others. The first kept ones were chosen. Candidates are processed in
// blocks; those of a block must be better than later ones. The result is valid until
// the next start.
func (s *selector) choose(limit, least, block int) (links []linkCandidate, kept int) {
	s.selectLinks(limit, block)
	kept = len(s.chosen)
	for _, c := range s.candidates {
		if len(s.chosen) >= least {
			break
		}
		if c.ruledOut {
			s.chosen = append(s.chosen, c)
		}
	}
	return s.chosen, kept
}

// selectLinks chooses up to limit candidates.
func (s *selector) selectLinks(limit, block int) {
	for block := range slices.Chunk(s.candidates, max(1, block)) {
		s.measure(block)
		for i := range s.chosen {
			s.test(&s.chosen[i], block)
		}
		for i := range block {
			if block[i].ruledOut {
				continue
			}
			s.chosen = append(s.chosen, block[i])
			if len(s.chosen) == limit {
				return
			}
			s.test(&block[i], block[i+1:])
		}
	}
}

// measure computes the products of a block with the node and sorts the block.
func (s *selector) measure(block []linkCandidate) {
	s.nodes = s.nodes[:0]
	for i := range block {
		s.nodes = append(s.nodes, block[i].node)
	}
	for i, product := range s.multiply(s.node) {
		block[i].product = s.query.Score(product)
	}
	slices.SortFunc(block, func(x, y linkCandidate) int {
		if order := cmp.Compare(y.product, x.product); order != 0 {
			return order
		}
		return cmp.Compare(x.position, y.position)
	})
}

// test rules out candidates that are nearer to a chosen one than to the node.
func (s *selector) test(chosen *linkCandidate, block []linkCandidate) {
	s.nodes, s.tested = s.nodes[:0], s.tested[:0]
	for i := range block {
		c := &block[i]
		if c.ruledOut || c.kept && chosen.kept {
			continue
		}
		s.nodes, s.tested = append(s.nodes, c.node), append(s.tested, i)
	}
	if len(s.nodes) == 0 {
		return
	}
	for i, product := range s.multiply(chosen.node) {
		c := &block[s.tested[i]]
		c.ruledOut = s.query.Score(product) > c.product
	}
}

// multiply computes the products of a node with s.nodes, for s.query.Score.
func (s *selector) multiply(node uint32) []int32 {
	s.products = slices.Grow(s.products[:0], len(s.nodes))[:len(s.nodes)]
	g := s.b.graph
	g.quantizer.QueryCode(&s.query, g.code(node), s.vector)
	s.query.Compare(g.codes, s.nodes, s.products)
	return s.products
}
