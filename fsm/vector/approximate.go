package vector

import (
	"context"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
)

// approximate scores a subset of the matching rows and adds them to s.ranking. The subset nearly always
// includes the best k rows, and has at least k rows if that many match.
func (s *search) approximate(ctx context.Context, k int) error {
	s.pool.reset(s.ef(k), noSlack)
	for _, g := range s.reader.index.graphs {
		if err := s.poolGraph(ctx, g, k); err != nil {
			return err
		}
	}
	if err := s.poolRest(ctx); err != nil {
		return err
	}
	if err := s.rankLikely(ctx, k); err != nil {
		return err
	}
	if s.crowded(k) {
		if err := s.rankCrowd(ctx, k); err != nil {
			return err
		}
	}
	if s.err != nil {
		return s.err
	}
	if err := s.rankFloat64Only(ctx); err != nil || s.ranking.complete() && !s.unresolved() {
		return err
	}
	s.ranking.reset(s.reader, k)
	return s.scanExact(ctx, k)
}

// poolGraph adds candidates from the rows of g to s.pool. It searches the graph if that is worthwhile, and
// otherwise compares the query with the quantized vectors of all matching rows.
func (s *search) poolGraph(ctx context.Context, g *hnsw.Graph, k int) error {
	walks := s.plan(g.Len(), k)
	for i := range walks {
		if err := ctx.Err(); err != nil {
			return err
		}
		found, done := g.Search(&walks[i], s.found[:0])
		s.found = found
		if done && len(found) >= s.minCandidates(k) {
			s.poolFound()
			return nil
		}
	}
	if s.matches != nil {
		return s.scanNodes(ctx, g)
	}
	s.found = g.ScanAll(s.unit, s.admission(), s.pool.keep, s.found[:0])
	s.poolFound()
	return ctx.Err()
}

// admission returns a predicate that accepts the rows that a graph search may return, namely live rows that
// match the filter. It returns nil if all rows qualify.
func (s *search) admission() func(row uint32) bool {
	r, matches, dead := s.reader, s.matches, s.anyDead()
	switch {
	case matches == nil && !dead:
		return nil
	case matches == nil:
		return func(row uint32) bool { return row < r.rows && r.alive(row) }
	case !dead:
		return matches.Contains
	}
	return func(row uint32) bool { return matches.Contains(row) && r.alive(row) }
}

// maxNodes is the number of graph nodes that scanNodes compares with the query in one batch.
const maxNodes = 8 << 10

// scanNodes compares the query with the quantized vectors of all matching rows in g, and adds the best rows
// to the candidate pool.
func (s *search) scanNodes(ctx context.Context, g *hnsw.Graph) error {
	s.nodes = s.nodes[:0]
	scan := func() {
		s.found = g.Scan(s.unit, s.nodes, s.pool.keep, s.found[:0])
		s.poolFound()
		s.nodes = s.nodes[:0]
	}
	dead := s.anyDead()
	err := s.eachBatch(ctx, 0, func(rows []uint32) {
		for _, row := range rows {
			node, ok := g.Node(row)
			if ok && (!dead || s.reader.alive(row)) {
				s.nodes = append(s.nodes, node)
			}
		}
		if len(s.nodes) > maxNodes-batch {
			scan()
		}
	})
	if err == nil && len(s.nodes) > 0 {
		scan()
	}
	return err
}

// poolFound adds the results of a graph search to the pool.
func (s *search) poolFound() {
	for _, c := range s.found {
		if !(c.Score >= s.pool.limit) {
			return
		}
		if c.Row < s.reader.rows {
			s.poolRow(c.Row, c.Score)
		}
	}
}

// poolRest finds candidates among the rows that are in no graph: the rows whose values were too extreme to
// quantize, and the rows written after the graphs were built.
func (s *search) poolRest(ctx context.Context) error {
	for _, g := range s.reader.index.graphs {
		if err := s.inBatches(ctx, g.Outliers(), s.poolFloatsOf); err != nil {
			return err
		}
	}
	return s.poolTail(ctx)
}

// poolTail finds candidates among the matching rows that were written after the graphs were built. It uses
// their quantized vectors where available, and their float32 vectors otherwise.
func (s *search) poolTail(ctx context.Context) error {
	covered := s.reader.index.covered
	if s.matches == nil {
		return s.eachChunk(ctx, covered, func(c *chunk, at, end uint32) {
			if codes := c.codes.Load(); codes != nil {
				s.poolCodes(c, codes, at, end)
			} else {
				s.poolFloats(c, at, end)
			}
		})
	}
	return s.eachBatch(ctx, covered, func(rows []uint32) {
		for len(rows) > 0 {
			number, _ := chunkOf(rows[0])
			c := s.reader.chunks[number]
			n, _ := slices.BinarySearch(rows, c.first+uint32(len(c.points)))
			if codes := c.codes.Load(); codes != nil {
				s.poolCodesOf(c, codes, rows[:n])
			} else {
				s.poolFloatsOf(rows[:n])
			}
			rows = rows[n:]
		}
	})
}
