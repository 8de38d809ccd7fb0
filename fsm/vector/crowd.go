package vector

import (
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
)

// A crowd is a group of rows so similar that their quantized codes cannot rank them. A graph search finds
// only an arbitrary subset of a crowd, and the graph's links do not reach all of its rows. A search that
// ends in a crowd therefore falls back to a scan.

// minCrowd is the minimum number of candidates from which search.unresolved judges whether the rows are too
// similar to be ranked by their quantized vectors.
const minCrowd = 32

// unresolved reports whether, in a Euclidean search, the quantized vectors are too coarse to tell the
// candidates' distances apart, so that nearer rows may have been missed. That happens in a cluster that is
// small compared with its distance from other clusters, and for a query that is far from all rows. s.pool
// must be sorted.
func (s *search) unresolved() bool {
	x, candidates := s.reader.index, s.pool.items
	if s.reader.metric != record.Euclidean || len(candidates) < minCrowd {
		return false
	}
	// All hits are at distance zero, so no row can be nearer.
	if last, _ := s.ranking.last(); last == 0 {
		return false
	}
	distance := -float64(candidates[len(candidates)-1].Score)
	coarse := func(g *hnsw.Graph) bool { return !g.Quantizer().Resolves(s.vector, distance) }
	if len(x.graphs) > 0 {
		return slices.ContainsFunc(x.graphs, coarse)
	}
	return !x.quantizer.Resolves(s.vector, distance)
}

const (
	// crowdRows is the number of candidates after the best k that search.crowded examines to detect a group
	// of near-duplicate rows. Smaller groups need not be detected, because a graph search finds nearly all
	// their rows.
	crowdRows = 64
	// crowdReach is a score difference, in standard deviations of the quantization error. Two rows whose
	// scores differ by more are assumed to be ranked correctly by their quantized vectors.
	crowdReach = 8
)

// crowded reports whether the candidates are so similar that their quantized vectors cannot rank them, in
// which case the search may have missed rows with a higher cosine or inner product. s.pool must be sorted.
// A read error is stored in s.err.
func (s *search) crowded(k int) bool {
	if s.reader.metric == record.Euclidean || len(s.pool.items) < k+crowdRows {
		return false
	}
	// Sample the candidates that follow the best k. Even in ordinary data, scores lie closer together
	// further down the ranking, so for a large k the sample spans k ranks instead of crowdRows.
	candidates, codeError := s.pool.items[k:min(k+max(k, crowdRows), len(s.pool.items))], s.codeError()
	if float64(s.pool.items[k-1].Score-candidates[len(candidates)-1].Score) >= crowdReach*codeError {
		return false
	}
	s.ids = s.ids[:0]
	for i := range crowdRows {
		s.ids = append(s.ids, candidates[i*len(candidates)/crowdRows].Row)
	}
	if s.scoreExactly(s.ids); s.err != nil {
		return false
	}
	scores := s.exact[:crowdRows]
	slices.Sort(scores)
	if lastHit, _ := s.ranking.last(); lastHit == scores[0] {
		return false // The rows are exact copies, so any of them is a correct hit.
	}
	// The rows are too similar if their exact scores vary less than the quantization error. Measure the
	// variation as the interquartile range, which ignores single rows that stand out, such as a row equal
	// to the query.
	return scores[crowdRows*3/4]-scores[crowdRows/4] < codeError*s.factor
}

// codeError returns the standard deviation of the error that quantization adds to a row's score. If the
// index has several quantizers, it returns the largest value. It returns 0 if no row has been quantized.
func (s *search) codeError() (deviation float64) {
	x := s.reader.index
	if x.quantizer != nil {
		deviation = s.prepare(x.quantizer).Deviation()
	}
	for _, g := range x.graphs {
		deviation = max(deviation, s.prepare(g.Quantizer()).Deviation())
	}
	return deviation
}

// rankCrowd recomputes the ranking for a query whose nearest rows are too similar for a graph search. It
// scans the quantized vectors of all matching rows, and computes the exact score of every row that is
// within the quantization error of the best. Unlike scanExact, it does not read the float32 vectors of the
// other rows, which might be on disk.
func (s *search) rankCrowd(ctx context.Context, k int) error {
	s.ranking.reset(s.reader, k)
	s.pool.reset(s.ef(k), crowdReach*s.codeError())
	for _, g := range s.reader.index.graphs {
		if err := s.eachBatch(ctx, 0, func(rows []uint32) { s.poolNodesOf(g, rows) }); err != nil {
			return err
		}
	}
	if err := s.poolRest(ctx); err != nil {
		return err
	}
	return s.rankPool(ctx)
}

// poolNodesOf scores rows by their quantized vectors in g and offers them to the candidate pool. It skips
// rows that g does not contain.
func (s *search) poolNodesOf(g *hnsw.Graph, rows []uint32) {
	query, nodes := s.prepare(g.Quantizer()), s.positions[:0]
	for _, row := range rows {
		if node, ok := g.Node(row); ok {
			nodes = append(nodes, node)
		}
	}
	g.Compare(query, nodes, s.products[:len(nodes)])
	for i, node := range nodes {
		if score := query.Score(s.products[i]); score >= s.pool.limit {
			s.poolRow(g.Row(node), score)
		}
	}
}
