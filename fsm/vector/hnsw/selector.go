package hnsw

import (
	"cmp"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// selector chooses the links of a node. A candidate becomes a link unless it is nearer to an already chosen
// neighbor than to the node, so that the links point in all directions (Malkov and Yashunin, algorithm 4,
// with pruned connections kept). It compares quantized codes, so the vectors need not be in memory.
type selector struct {
	b          *builder
	layer      *layer
	node       uint32
	candidates []linkCandidate
	chosen     []linkCandidate

	vector   []float32 // buffer for decoding a node's code
	query    sq8.Query
	nodes    []uint32
	products []int32
	tested   []int
}

// linkCandidate is a candidate for a link.
type linkCandidate struct {
	position uint32
	node     uint32
	// product is the candidate's similarity to the node being linked.
	product float32
	// kept is set if an earlier selection chose the candidate. Two such candidates need not be tested
	// against each other.
	kept bool
	// ruledOut is set if the candidate is nearer to a chosen neighbor than to the node.
	ruledOut bool
}

// blockSize is the number of link candidates that the selector examines at a time. The first block often
// yields enough links, so that the remaining candidates need not be scored.
const blockSize = 64

// start resets the selector to choose the links of node in layer l.
func (s *selector) start(l *layer, node uint32) {
	s.layer, s.node = l, node
	s.candidates, s.chosen = s.candidates[:0], s.chosen[:0]
}

// add adds a candidate.
func (s *selector) add(position uint32, kept bool) {
	s.candidates = append(s.candidates, linkCandidate{position: position, node: s.layer.node(position), kept: kept})
}

// choose selects up to limit links that point in different directions, best first. It also returns how many
// links it has selected (kept). If kept < least, the list is padded with the best rejected candidates. Padding
// is needed because a neighbor with a very different norm can rule out nearly all other candidates.
//
// The candidates are examined in groups, and the parameter block is the size of a group. The candidates of each
// group must be nearer to the node than those of later groups. The returned list is valid until the next call of
// selector.start.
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

// measure scores each candidate in block against s.node, and sorts the block, best first.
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

// test marks the candidates in block that are nearer to the given, already chosen neighbor than to s.node.
// These candidates are not selected as links.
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

// multiply compares the quantized vector of node with each of s.nodes, and returns the raw integer results.
// s.query.Score converts them to scores.
func (s *selector) multiply(node uint32) []int32 {
	s.products = slices.Grow(s.products[:0], len(s.nodes))[:len(s.nodes)]
	g := s.b.graph
	g.quantizer.QueryCode(&s.query, g.code(node), s.vector)
	s.query.Compare(g.codes, s.nodes, s.products)
	return s.products
}
