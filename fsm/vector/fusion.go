package vector

import (
	"context"
	"slices"
	"sort"

	"github.com/kissvdb/kissvdb/fsm/filter"
	textsearch "github.com/kissvdb/kissvdb/fsm/search"
)

const (
	// fusedRows is the minimum number of rows that a hybrid search takes from each of its two rankings, by
	// vector and by text.
	fusedRows = 100
	// rankOffset is the constant of reciprocal rank fusion, which dampens the advantage of the
	// top ranks. 60 is the usual value.
	rankOffset = 60
)

// fused returns the best k rows by reciprocal rank fusion of the vector and text rankings. A row's score is
// the sum of weight / (rankOffset + rank) over both rankings, where the two weights add up to 2. The rows
// and s.parts are valid until the next call. k must not exceed s.count.
func (s *search) fused(ctx context.Context, k int) ([]scored, error) {
	depth := min(max(fusedRows, 2*k), s.count)
	scores := make(map[uint32]float64)
	nearest, err := s.nearest(ctx, depth)
	if err != nil {
		return nil, err
	}
	nearest = slices.Clone(nearest) // Copy the rows, because they share the memory of s.ranking, which is reused below.
	relevant, err := s.relevant(ctx, depth, nearest)
	if err != nil {
		return nil, err
	}
	textWeight := 1.0
	if share := s.query.TextWeight; share != nil {
		textWeight = float64(2 * *share)
	}
	s.parts = make(map[uint32]ScoreParts, len(nearest)+len(relevant))
	for i, f := range nearest {
		scores[f.row] += (2 - textWeight) / float64(rankOffset+i+1)
		s.parts[f.row] = ScoreParts{Vector: &nearest[i].score}
	}
	for row, hit := range relevant {
		scores[row] += textWeight / float64(rankOffset+hit.rank)
		s.parts[row] = ScoreParts{Vector: s.parts[row].Vector, Text: &hit.score}
	}
	s.ranking.reset(s.reader, k)
	for row, score := range scores {
		if score > 0 {
			s.ranking.add(row, round24(score))
		}
	}
	best := s.ranking.sorted()
	// With a text weight of 1, only rows that match the text have a score. If there are fewer than k of
	// them, fill the result with the rows nearest to the query vector.
	for _, f := range nearest {
		if len(best) < k && scores[f.row] == 0 {
			f.score = 0
			best = append(best, f)
		}
	}
	return best, nil
}

// textHit is the place of a row in the text ranking.
type textHit struct {
	rank  int
	score float64
}

// relevant returns the ranks of the k rows whose metadata is most relevant to the query text. Equal scores
// share a rank. Further rows that tie with the k-th row are included if they also appear in the vector
// ranking, which is passed as nearest.
func (s *search) relevant(ctx context.Context, k int, nearest []scored) (map[uint32]textHit, error) {
	run, matches, err := s.searchText(ctx, nil)
	if err != nil {
		return nil, err
	}
	hits, err := run.Best(ctx, k+1)
	if err != nil {
		return nil, err
	}
	best := hits[:min(k, len(hits))]
	if len(hits) > k && hits[k].Score == hits[k-1].Score {
		near := make(filter.Bitmap, len(matches))
		for _, n := range nearest {
			near.Set(n.row)
		}
		matches.And(near)
		if hits, err = run.Best(ctx, k); err != nil {
			return nil, err
		}
	}
	ranks := make(map[uint32]textHit)
	for _, hit := range slices.Concat(hits, best) {
		better := sort.Search(len(best), func(i int) bool { return best[i].Score <= hit.Score })
		if better < len(best) {
			ranks[hit.Row] = textHit{better + 1, hit.Score}
		}
	}
	return ranks, nil
}

// searchText searches the metadata for the query text. It also returns the search's bitmap of matches; the
// caller may remove rows from it to exclude them from ranking. The frequencies of words are counted in the rows of
// within, or in all rows that the reader shows if within is nil.
func (s *search) searchText(ctx context.Context, within filter.Bitmap) (*textsearch.Search, filter.Bitmap, error) {
	r := s.reader
	live := r.matching(nil, nil)
	if within != nil {
		live.And(within)
	}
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
	return run, matches, err
}
