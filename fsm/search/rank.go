package search

import (
	"cmp"
	"context"
	"slices"
)

// Best returns the k matches with the highest scores, best first, breaking ties by id. It returns no hits
// if Query.Ranks is false. The only possible error is ctx.Err().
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

// Scores holds the scores of all matches. Word order bonuses require reading the row, so they are computed
// on demand.
type Scores struct {
	// base holds the BM25 scores, indexed by segment and row. It is nil if the query does not rank.
	base [][]int64
	// maxBonus holds an upper bound on the bonus of each row that may get a bonus.
	maxBonus map[rowRef]int64
	reader   *reader
}

type rowRef struct {
	segment int
	row     uint32
}

// Scores computes the scores of all matches. The only possible error is ctx.Err().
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

// Bound returns an upper bound on the score of a match, and reports whether the bound is known to be the
// exact score.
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

// scan calls visit for each match with its base score. It returns the matches whose documents should be
// read to compute a word order bonus, in descending order of base score plus maximum bonus. It skips rows
// whose score cannot reach *threshold. visit is allowed to raise *threshold during the scan.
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
	// id breaks ties between equal scores. It is set lazily by top.identify.
	id string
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
	// last is the k-th best row as of the latest sort. Rows that rank below it are discarded.
	last scoredRow
	// full is true once k rows have been sorted and last is valid.
	full bool
}

// admits reports whether r may be among the k best rows. r.id must be set for ties to be decided.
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

// identify looks up r.id if it is not set yet. The lookup costs a CPU cache miss.
func (t *top) identify(r *scoredRow) {
	if r.id == "" {
		r.id, _ = t.search.segments[r.segment].Source(r.row)
	}
}
