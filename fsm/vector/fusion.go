package vector

import (
	"context"
	"slices"

	textsearch "github.com/kissvdb/kissvdb/fsm/search"
)

const (
	// fusedRows is the minimum number of rows that each ranking contributes.
	fusedRows = 100
	// rankOffset is the constant of reciprocal rank fusion, which dampens the advantage of the
	// top ranks. 60 is the usual value.
	rankOffset = 60
)

// fused returns the best k rows by reciprocal rank fusion of the vector and text rankings:
// those with the highest sum of 1 / (rankOffset + rank). They are valid until the next call. k
// must not exceed s.count.
func (s *search) fused(ctx context.Context, k int) ([]scored, error) {
	depth := min(max(fusedRows, 2*k), s.count)
	scores := make(map[uint32]float64)
	nearest, err := s.nearest(ctx, depth)
	if err != nil {
		return nil, err
	}
	relevant, err := s.relevant(ctx, depth)
	if err != nil {
		return nil, err
	}
	for i, f := range nearest {
		scores[f.row] += 1 / float64(rankOffset+i+1)
	}
	for i, hit := range relevant {
		scores[hit.Row] += 1 / float64(rankOffset+i+1)
	}
	s.ranking.reset(s.reader, k)
	for row, score := range scores {
		s.ranking.add(row, round24(score))
	}
	return s.ranking.sorted(), nil
}

// relevant returns up to k rows whose metadata is most relevant to the text of the query.
func (s *search) relevant(ctx context.Context, k int) ([]textsearch.Hit, error) {
	r := s.reader
	live := r.matching(nil, nil)
	if s.anyDead() {
		for row := range r.rows {
			if !r.alive(row) {
				live.Unset(row)
			}
		}
	}
	matches := slices.Clone(live)
	if s.matches != nil {
		matches.And(s.matches)
	}
	rows := []textsearch.Segment{{Index: &r.metadata.Index, Source: r.meta, Rows: r.rows, Live: live, Matches: matches}}
	run, err := textsearch.Run(ctx, s.query.Text, rows, &r.metadata.vocabulary)
	if err != nil {
		return nil, err
	}
	return run.Best(ctx, k)
}
