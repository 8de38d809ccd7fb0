package vector

import (
	"math"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
)

// The search method is chosen from the number of matching rows and the estimated cost of each method. The
// costs are in nanoseconds, measured with 100,000 rows of 100 and 384 dimensions, which do not fit into a
// core's caches. Only their ratios matter.

// floatCost returns the cost of comparing consecutive rows in float32.
func (s *search) floatCost(rows float64) float64 {
	return rows * (3 + float64(s.reader.stride)/8)
}

// codeCost returns the cost of comparing the query with the quantized vectors of the given number of rows.
func (s *search) codeCost(rows float64) float64 {
	return rows * (8 + float64(s.reader.stride)/18)
}

// walkCost returns the cost of a graph search with this many steps.
func (s *search) walkCost(steps float64) float64 {
	return (100 + steps) * (420 + float64(s.reader.stride)/8)
}

const (
	// exactRows is the number of matching rows up to which scoring them all in float64 is the fastest
	// method.
	exactRows = 100
	// coarseDim is the dimension up to which searches do not use quantized vectors, because too many rows
	// would be quantized to the same bytes.
	coarseDim = 4

	// extraCandidates is the number of candidates beyond k that a graph search must find.
	extraCandidates = 6

	// If the fraction of live nodes is at least minLiveShare, a graph search can ignore deletions and just
	// remove dead rows from its result. With fewer live nodes, the search must test each row that it visits, as
	// it does for a filter.
	minLiveShare = 0.5

	// budgetFactor limits a filtered graph search to this many times the expected number of comparisons. A
	// search exceeds that limit if most rows near the query do not match. It is then retried with
	// widerFactor times as many candidates, provided that scanning the matching rows would cost more than
	// worthFactor times as much as the retry.
	budgetFactor = 2
	widerFactor  = 4
	worthFactor  = 8
	rowsPerStep  = 13 // approximate number of rows compared per step of a graph search

	// minSkew and maxSkew bound hnsw.Search.MaxSkew. A filtered graph search gives up and falls back to a
	// scan when matching rows are MaxSkew times rarer among the visited rows than in the collection. The
	// cheaper that scan is, the lower MaxSkew is set.
	minSkew = 1.5
	maxSkew = 4
)

// method is how a search scores the rows that pass its filter against the query vector.
type method int

const (
	exactFloat64 method = iota
	// filteredFloat32 scores all rows in float32, and rescores in float64 every row that could be among the
	// best.
	filteredFloat32
	// approximateCodes finds candidates with quantized vectors and graphs, and rescores the most promising
	// candidates in float64.
	approximateCodes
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

// ef returns the number of candidates that a graph search for k hits keeps.
func (s *search) ef(k int) int {
	if s.query.Ef > 0 {
		return max(k, min(s.query.Ef, int(s.reader.rows)))
	}
	return max(hnsw.DefaultEf, 2*k)
}

// share estimates the fraction of the searched rows that are alive and match. The searched rows are the
// nodes of the graphs, including tombstones, plus the rows newer than the graphs.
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

// plan returns the graph searches to try in turn for k hits, in a graph with the given number of nodes. If
// none succeeds, the caller should scan the codes of all matching rows.
func (s *search) plan(nodes, k int) []hnsw.Search {
	s.walks = s.walks[:0]
	if s.matches != nil && s.reader.metric == record.Dot {
		// Scan instead of searching the graph. With the inner product, vectors with a large norm score high
		// against all others and attract most links. A graph search therefore rarely reaches vectors with a
		// small norm, which might be the only vectors that match the filter.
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
		// First try an unfiltered search and remove the dead rows from its result. The filtered searches
		// below are needed only if most rows near the query are dead.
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
