package vector

import "context"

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
	depth := max(fusedRows, 2*k)
	scores := make(map[uint32]float64)
	for _, ranking := range []func(context.Context, int) ([]scored, error){s.nearest, s.relevant} {
		found, err := ranking(ctx, min(depth, s.count))
		if err != nil {
			return nil, err
		}
		for i, f := range found {
			scores[f.row] += 1 / float64(rankOffset+i+1)
		}
	}
	s.ranking.reset(s.reader, k)
	for row, score := range scores {
		s.ranking.add(row, round24(score))
	}
	return s.ranking.sorted(), nil
}

// relevant returns up to k rows whose metadata is most relevant to the text of the query. They
// are valid until the next call.
func (s *search) relevant(ctx context.Context, k int) ([]scored, error) {
	r := s.reader
	rows := r.filters.Rows(nil, s.query.Text, r.rows, r.meta)
	if s.matches != nil {
		rows.And(s.matches)
	}
	s.ranking.reset(r, k)
	checked := 0
	for row := range rows.All {
		if checked++; checked%batch == 0 && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if r.alive(row) {
			s.ranking.add(row, s.query.Text.Score(r.meta(row)))
		}
	}
	return s.ranking.sorted(), ctx.Err()
}
