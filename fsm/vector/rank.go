package vector

import (
	"context"
	"math"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
)

// rank computes the final scores of rows into s.exact, and adds the live rows to the ranking. len(rows)
// must not exceed batch.
func (s *search) rank(rows []uint32) {
	if s.scoreExactly(rows); s.err != nil {
		return
	}
	for i, row := range rows {
		if s.exact[i] >= s.ranking.limit && s.reader.alive(row) {
			s.ranking.add(row, s.exact[i])
		}
	}
}

// scoreExactly computes the final scores of rows into s.exact. len(rows) must not exceed batch. A read
// error is stored in s.err.
func (s *search) scoreExactly(rows []uint32) {
	r, compare := s.reader, kernel.DotExact
	if r.metric == record.Euclidean {
		compare = kernel.SquaredDistances
	}
	s.load(rows, func(from, to int) { compare(s.vector, s.rows[from:to], s.exact[from:to]) })
	for i, row := range rows {
		score := s.exact[i]
		switch r.metric {
		case record.Cosine:
			number, at := chunkOf(row)
			score = similarity(score, s.norm, r.chunks[number].norm[at])
		case record.Euclidean:
			score = -math.Sqrt(score)
		}
		s.exact[i] = round24(score)
	}
}

// rankAll ranks all matching rows.
func (s *search) rankAll(ctx context.Context) error {
	return s.eachBatch(ctx, 0, s.rank)
}

// rankZeroQuery ranks all matching rows for a query vector of zeros, whose dot product with every row is 0.
func (s *search) rankZeroQuery(ctx context.Context) error {
	return s.eachBatch(ctx, 0, func(rows []uint32) {
		for _, row := range rows {
			if s.reader.alive(row) {
				s.ranking.add(row, 0)
			}
		}
	})
}

// rankPool ranks all rows of the pool.
func (s *search) rankPool(ctx context.Context) error {
	s.pool.cut()
	for candidates := s.pool.items; len(candidates) > 0; {
		if err := ctx.Err(); err != nil {
			return err
		}
		n := min(len(candidates), batch)
		s.rankCandidates(candidates[:n])
		candidates = candidates[n:]
		if s.err != nil {
			return s.err
		}
	}
	return nil
}

func (s *search) rankCandidates(candidates []hnsw.Candidate) {
	ids := s.ids[:0]
	for _, c := range candidates {
		ids = append(ids, c.Row)
	}
	s.rank(ids)
	s.ids = ids
}

const (
	// rankLikely first rescores k+firstRanked candidates, and then nextRanked candidates at a time.
	firstRanked     = 6
	nextRanked      = 8
	errorDeviations = 2.5 // rankLikely's safety margin, in standard deviations
)

// rankLikely rescores and ranks the pool's candidates, best first, until the next candidate is unlikely to
// be among the best k. It estimates the quantization error from the rows rescored so far. That error is a
// sum of many small rounding errors, so it rarely exceeds errorDeviations standard deviations.
func (s *search) rankLikely(ctx context.Context, k int) error {
	candidates := s.pool.sorted()
	s.ids = s.ids[:0]
	for _, c := range candidates[:min(k+firstRanked+2*nextRanked, len(candidates))] {
		s.ids = append(s.ids, c.Row)
	}
	s.reader.prefetchRows(s.ids)
	var squaredSum float64 // sum of the squared quantization errors
	for n := 0; n < len(candidates); {
		if err := ctx.Err(); err != nil {
			return err
		}
		step := nextRanked
		if n == 0 {
			step = k + firstRanked
		}
		part := candidates[n:min(n+step, len(candidates), n+batch)]
		n += len(part)
		s.rankCandidates(part)
		if s.err != nil {
			return s.err
		}
		for i, c := range part {
			diff := s.exact[i] - float64(c.Score)*s.factor
			squaredSum += diff * diff
		}
		if n == len(candidates) {
			break
		}
		if last, ok := s.ranking.last(); ok {
			if float64(candidates[n].Score)*s.factor+errorDeviations*math.Sqrt(squaredSum/float64(n)) < last {
				break
			}
		}
	}
	return nil
}

// rankFloat64Only scores and ranks the rows whose norm is too large or too small for float32 arithmetic.
func (s *search) rankFloat64Only(ctx context.Context) error {
	return s.inBatches(ctx, s.reader.float64Only, s.rank)
}
