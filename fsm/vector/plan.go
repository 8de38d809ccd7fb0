package vector

import (
	"math"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
)

// The method of a search depends on how many rows match, and on the cost of each
// method. The costs are in nanoseconds, measured with 100,000 rows of 100 and 384
// dimensions, which do not fit into the caches of a core. Only their ratios matter.

// floatCost returns the cost of comparing consecutive rows in float32.
func (s *search) floatCost(rows float64) float64 {
	return rows * (3 + float64(s.reader.stride)/8)
}

// codeCost returns the cost of comparing rows by their codes.
func (s *search) codeCost(rows float64) float64 {
	return rows * (8 + float64(s.reader.stride)/18)
}

// walkCost returns the cost of a graph search with this many steps.
func (s *search) walkCost(steps float64) float64 {
	return (100 + steps) * (420 + float64(s.reader.stride)/8)
}

const (
	// exactRows is how many rows are always compared in float64, because that is
	// fastest.
	exactRows = 100
	// coarseDim is the dimension up to which one-byte codes distinguish too few rows.
	coarseDim = 4

	// extraCandidates is how many more than k candidates a graph search must find.
	extraCandidates = 6

	// minLiveShare is the share of live nodes below which dead rows are treated like a filter.
	minLiveShare = 0.5

	// budgetFactor limits a filtered graph search: it may compare this many times the expected
	// number of rows. If it needs more, most rows around the query do not match. It is then
	// retried with widerFactor times the width, if a scan of the matching rows costs
	// worthFactor times as much.
	budgetFactor = 2
	widerFactor  = 4
	worthFactor  = 8
	rowsPerStep  = 13 // approximate number of rows that a step compares

	// A filtered graph search gives up when the share of matching rows among those it visits
	// is this many times lower than in the collection. The factor is lower if a scan of the
	// matching rows is cheap.
	minSkew = 1.5
	maxSkew = 4
)

// method is how matching rows are compared.
type method int

const (
	exactFloat64     method = iota
	filteredFloat32         // then in float64, if they may be among the best
	approximateCodes        // and by graphs; then in float64, if they are probably among the best
)

// chooseMethod returns the method to find the best k rows.
func (s *search) chooseMethod(k int) method {
	switch {
	case s.count <= max(exactRows, 2*k):
		return exactFloat64
	case s.reader.metric == record.Euclidean && s.reader.index.quantizer == nil:
		return exactFloat64
	case s.query.Exact, s.reader.dim <= coarseDim:
		return filteredFloat32
	case s.matches == nil && s.floatCost(float64(s.count)) <= s.walkCost(float64(s.ef(k))):
		return filteredFloat32
	}
	return approximateCodes
}

// ef returns the width of a graph search for k hits.
func (s *search) ef(k int) int {
	if s.query.Ef > 0 {
		return max(k, min(s.query.Ef, int(s.reader.rows)))
	}
	return max(hnsw.DefaultEf, 2*k)
}

// share returns the approximate share of the indexed and the newer rows that match and are alive.
// Rows that died before their graph was built do not count, and nodes whose rows were vacuumed do.
func (s *search) share() float64 {
	r := s.reader
	total := int(r.rows) - int(r.index.covered)
	for _, g := range r.index.graphs {
		total += g.Len()
	}
	wanted := s.count
	if s.matches == nil {
		wanted = int(r.live)
	}
	return min(1, float64(wanted)/float64(max(total, 1)))
}

// plan returns the graph searches to try, one after the other, for k hits in a graph
// with this many nodes. If none succeeds, the codes of all matching rows should be
// compared.
func (s *search) plan(nodes, k int) []hnsw.Search {
	s.walks = s.walks[:0]
	if s.matches != nil && s.reader.metric == record.Dot {
		// With the inner product, long vectors are the neighbours of all others. So a
		// graph search rarely finds short ones, which may be those that match.
		return nil
	}
	share := s.share()
	walk := hnsw.Search{Vector: s.unit, Ef: s.ef(k), Admit: s.admission()}
	steps := float64(walk.Ef) / math.Sqrt(share)
	scan := s.codeCost(share * float64(nodes))
	if scan < s.walkCost(steps) {
		return nil
	}
	if s.matches == nil && share >= minLiveShare && (walk.Admit != nil || share < 1) {
		// Dead rows are removed from the result. The filtered searches below are needed only
		// where most rows around the query are dead.
		unfiltered := walk
		unfiltered.Unfiltered = int(max(steps, float64(k+extraCandidates)/share))
		s.walks = append(s.walks, unfiltered)
	}
	if walk.Admit == nil {
		s.walks = append(s.walks, walk)
		return s.walks
	}
	first, second := walk, walk
	first.Share, first.Budget = share, int(budgetFactor*steps*rowsPerStep)
	first.MaxSkew = min(max(scan/s.walkCost(steps), minSkew), maxSkew)
	s.walks = append(s.walks, first)
	steps *= widerFactor
	if scan > worthFactor*s.walkCost(steps) {
		second.Ef, second.Budget = widerFactor*walk.Ef, int(2*budgetFactor*steps*rowsPerStep)
		s.walks = append(s.walks, second)
	}
	return s.walks
}

// minCandidates returns how many candidates a graph search for k hits must find.
func (s *search) minCandidates(k int) int { return min(k+extraCandidates, s.ef(k)) }

// anyDead reports whether there may be dead or expired rows at the offset of the reader.
func (s *search) anyDead() bool { return s.reader.live < uint64(s.reader.rows) || s.reader.now != 0 }
