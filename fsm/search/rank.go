package search

import (
	"cmp"
	"context"
	"slices"
)

// Best returns the k matches with the highest scores, best first, and by id for equal scores. It
// returns none unless the query Ranks. The error is that of ctx.
func (s *Search) Best(ctx context.Context, k int) ([]Hit, error) {
	if !s.query.ranks || len(s.windows) == 0 {
		return nil, ctx.Err()
	}
	byBase := top{search: s, k: k}
	promising, err := s.scan(ctx, &byBase.last.score, byBase.add)
	if err != nil {
		return nil, err
	}
	best := top{search: s, k: k}
	for _, r := range byBase.sorted() {
		atMost := r
		atMost.score += r.maxBonus
		if r.maxBonus == 0 || !promising.admits(atMost) {
			best.add(r)
		}
	}
	reader := newReader(s)
	for _, r := range promising.rows {
		if r.score < byBase.last.score || !best.admits(r) {
			break
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		r.score += reader.bonus(r) - r.maxBonus
		best.add(r)
	}
	hits := make([]Hit, 0, len(best.rows))
	for _, r := range best.sorted() {
		hits = append(hits, Hit{r.segment, r.row, float64(r.score) / scoreScale})
	}
	return hits, nil
}

// Scores has the scores of all matches. It reads a row for its bonus only on demand.
type Scores struct {
	base     [][]int64        // by segment and row; nil = the query does not rank
	maxBonus map[rowRef]int64 // of the rows that may get a bonus
	reader   *reader
}

type rowRef struct {
	segment int
	row     uint32
}

// Scores scores the matches. The error is that of ctx.
func (s *Search) Scores(ctx context.Context) (*Scores, error) {
	if !s.query.ranks || len(s.windows) == 0 {
		return &Scores{}, ctx.Err()
	}
	base := make([][]int64, len(s.segments))
	promising, err := s.scan(ctx, new(int64), func(r scoredRow) {
		if base[r.segment] == nil {
			base[r.segment] = make([]int64, s.segments[r.segment].Rows)
		}
		base[r.segment][r.row] = r.score
	})
	if err != nil {
		return nil, err
	}
	maxBonus := make(map[rowRef]int64, len(promising.rows))
	for _, r := range promising.rows {
		maxBonus[rowRef{r.segment, r.row}] = r.maxBonus
	}
	return &Scores{base, maxBonus, newReader(s)}, nil
}

// Bound returns an upper bound of the score of a match, and whether that is known to be its score.
func (s *Scores) Bound(segment int, row uint32) (bound float64, exact bool) {
	if s.base == nil {
		return 0, true
	}
	bonus := s.maxBonus[rowRef{segment, row}]
	return float64(s.base[segment][row]+bonus) / scoreScale, bonus == 0
}

// Of returns the score of a match.
func (s *Scores) Of(segment int, row uint32) float64 {
	if bound, exact := s.Bound(segment, row); exact {
		return bound
	}
	bonus := s.reader.bonus(scoredRow{segment: segment, row: row, maxBonus: s.maxBonus[rowRef{segment, row}]})
	return float64(s.base[segment][row]+bonus) / scoreScale
}

// scan calls visit for the matches with their base scores, and returns those that are to be read, in
// order. It may omit rows that cannot reach the threshold, which visit may raise.
func (s *Search) scan(ctx context.Context, threshold *int64, visit func(scoredRow)) (*top, error) {
	promising := &top{search: s, k: s.query.maxRead}
	scorer := newScorer(s)
	defer scorer.close()
	for i := range s.windows {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		segment := s.windows[i].segment
		scorer.score(i, *threshold, func(row uint32, score, maxBonus int64) {
			if score+maxBonus < *threshold {
				return
			}
			if maxBonus > 0 {
				promising.add(scoredRow{segment: segment, row: row, score: score + maxBonus, maxBonus: maxBonus})
			}
			visit(scoredRow{segment: segment, row: row, score: score, maxBonus: maxBonus})
		})
	}
	promising.rows = slices.DeleteFunc(promising.rows, func(r scoredRow) bool { return r.score < *threshold })
	promising.sorted()
	return promising, nil
}

type scoredRow struct {
	segment  int
	row      uint32
	score    int64
	maxBonus int64
	id       string // set by top where the order needs it
}

func compareRows(x, y scoredRow) int {
	if x.score != y.score {
		return cmp.Compare(y.score, x.score)
	}
	return cmp.Compare(x.id, y.id)
}

// top collects the k best rows.
type top struct {
	search *Search
	k      int
	rows   []scoredRow
	last   scoredRow // the k-th best at the last sort; rows below it are not needed
	full   bool      // last is set
}

// admits reports whether a row with an id may be among the best.
func (t *top) admits(r scoredRow) bool { return !t.full || compareRows(r, t.last) <= 0 }

func (t *top) add(r scoredRow) {
	if r.score < t.last.score {
		return
	}
	if t.full && r.score == t.last.score {
		t.identify(&r)
	}
	if !t.admits(r) {
		return
	}
	if t.rows = append(t.rows, r); len(t.rows) > t.k+t.k/2 {
		t.sorted()
	}
}

// sorted keeps the best k rows, and returns them in order.
func (t *top) sorted() []scoredRow {
	for i := range t.rows {
		t.identify(&t.rows[i])
	}
	slices.SortFunc(t.rows, compareRows)
	if len(t.rows) >= t.k {
		t.rows, t.last, t.full = t.rows[:t.k], t.rows[t.k-1], true
	}
	return t.rows
}

// identify sets the id of a row, at the cost of a cache miss.
func (t *top) identify(r *scoredRow) {
	if r.id == "" {
		r.id, _ = t.search.segments[r.segment].Source(r.row)
	}
}
