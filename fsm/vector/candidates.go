package vector

import (
	"context"
	"slices"

	textsearch "github.com/kissvdb/kissvdb/fsm/search"
)

// Candidates holds the two rankings of a hybrid search, for a caller that combines them by a formula of its own. Both
// are sorted best first.
type Candidates struct {
	// Nearest is the ranking by vector.
	Nearest []Candidate
	// Relevant is the ranking by text. It has only points that match the text.
	Relevant []Candidate
}

// Candidate is a point in a ranking.
type Candidate struct {
	ID, Meta string
	// Similarity is the point's score for the query vector, or zero if the query has none.
	Similarity float64
	// Relevance is the point's score for the query text. It is set only in Candidates.Relevant.
	Relevance float64
}

// Candidates returns the best q.K points by vector, and the best q.K points by text. q must have a text. If q.Vector
// is nil, the points are ranked only by text. Points that q.Filter excludes do not affect the scores for the text. The
// errors are the same as in Search.
func (r *Reader) Candidates(ctx context.Context, q *Query) (c Candidates, err error) {
	query := *q
	if q.Vector == nil {
		query.Vector = make([]float32, r.dim)
	}
	if err := r.check(&query); err != nil {
		return c, err
	}
	s := searches.Get().(*search)
	defer s.release()
	s.begin(r, &query)
	k := s.applyFilters()
	if k == 0 {
		return c, ctx.Err()
	}
	if q.Vector != nil {
		if c.Nearest, err = s.nearestCandidates(ctx, k); err != nil {
			return c, err
		}
	}
	if q.Text.Ranks() {
		c.Relevant, err = s.relevantCandidates(ctx, k, q.Vector != nil)
	}
	return c, err
}

func (s *search) nearestCandidates(ctx context.Context, k int) ([]Candidate, error) {
	nearest, err := s.nearest(ctx, k)
	candidates := make([]Candidate, len(nearest))
	for i, n := range nearest {
		id, meta := s.reader.meta(n.row)
		candidates[i] = Candidate{ID: id, Meta: meta, Similarity: n.score}
	}
	return candidates, err
}

func (s *search) relevantCandidates(ctx context.Context, k int, hasVector bool) ([]Candidate, error) {
	run, _, err := s.searchText(ctx, s.matches)
	if err != nil {
		return nil, err
	}
	hits, err := run.Best(ctx, k)
	if err != nil {
		return nil, err
	}
	candidates := make([]Candidate, 0, len(hits))
	for part := range slices.Chunk(hits, batch) {
		if hasVector {
			s.scoreHits(part)
		} else {
			clear(s.exact[:len(part)])
		}
		for i, hit := range part {
			id, meta := s.reader.meta(hit.Row)
			candidates = append(candidates, Candidate{id, meta, s.exact[i], hit.Score})
		}
	}
	return candidates, s.err
}

// scoreHits is like scoreExactly for the hits of a text search.
func (s *search) scoreHits(hits []textsearch.Hit) {
	s.ids = s.ids[:0]
	for _, hit := range hits {
		s.ids = append(s.ids, hit.Row)
	}
	s.scoreExactly(s.ids)
}
