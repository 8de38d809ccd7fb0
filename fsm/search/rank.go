package search

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// Best returns the k matches with the highest scores, best first, and by id for equal scores. It
// returns none unless the query Ranks. The error is that of ctx.
//
// It skips most rows by MaxScore (Turtle and Flood, 1995): once k hits are known, a row needs one
// of the clauses that can lift it to the last of them, and is dropped when the rest cannot.
func (s *Search) Best(ctx context.Context, k int) ([]Hit, error) {
	if !s.query.ranks || len(s.windows) == 0 {
		return nil, ctx.Err()
	}
	r := newRanker(s, k)
	defer accumulatorPool.Put(r.accumulators)
	for i := range s.windows {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		r.rank(i)
	}
	r.trim()
	hits := make([]Hit, len(r.best))
	for i, h := range r.best {
		hits[i] = Hit{h.segment, h.row, float64(h.score) / scoreScale}
	}
	return hits, nil
}

// ranker collects the best rows.
type ranker struct {
	search      *Search
	clauses     []boundedClause // those that count, the highest bound first
	normalizers []normalizer    // of each field
	k           int
	best        []scoredRow
	last        scoredRow // the k-th best at the last trim; rows below it are not needed
	*accumulators
}

type boundedClause struct {
	*clause
	limit float64 // its maxScore
	rest  int64   // the most that it and those after it add to a score
}

type scoredRow struct {
	segment int
	row     uint32
	score   int64
	id      string
}

// accumulators has sums for the rows of a window. They are 0 between windows.
type accumulators struct {
	scores      [text.WindowRows]int64
	frequencies [text.WindowRows]int64   // of the current clause
	shares      [text.WindowRows]float32 // of its best term
}

var accumulatorPool = sync.Pool{New: func() any { return new(accumulators) }}

func newRanker(s *Search, k int) *ranker {
	r := &ranker{search: s, k: k, accumulators: accumulatorPool.Get().(*accumulators)}
	for i, f := range s.query.fields {
		r.normalizers = append(r.normalizers, newNormalizer(f.weight, &s.statistics.fields[i]))
	}
	for i := range s.clauses {
		if c := &s.clauses[i]; c.count > 0 && c.rows > 0 {
			r.clauses = append(r.clauses, boundedClause{clause: c, limit: maxScore(c, s.statistics.rows)})
		}
	}
	slices.SortFunc(r.clauses, func(x, y boundedClause) int { return cmp.Compare(y.limit, x.limit) })
	rest := int64(0)
	for i, c := range slices.Backward(r.clauses) {
		rest += int64(c.limit)
		r.clauses[i].rest = rest
	}
	return r
}

// rank adds the best rows of a window.
func (r *ranker) rank(window int) {
	w := &r.search.windows[window]
	var set text.Set
	candidates := bitmap(&set)
	for i := 0; i < len(r.clauses) && r.clauses[i].rest >= r.last.score; i++ {
		r.clauses[i].addRows(&set, window)
	}
	candidates.And(w.matches)
	for i := range r.clauses {
		c := &r.clauses[i]
		if c.rest < r.last.score {
			for row := range candidates.All {
				if r.scores[row]+c.rest < r.last.score {
					r.scores[row] = 0
					candidates.Unset(row)
				}
			}
		}
		if n := candidates.Count(); n > 0 {
			r.accumulate(c, window, &set, n)
		}
	}
	for row := range candidates.All {
		r.add(scoredRow{segment: w.segment, row: w.first + row, score: r.scores[row]})
		r.scores[row] = 0
	}
}

// probeCost is how many postings are read in the time of a binary search among them.
const probeCost = 32

// accumulate adds the score of a clause to n candidates.
func (r *ranker) accumulate(c *boundedClause, window int, candidates *text.Set, n int) {
	var found text.Set
	for _, run := range c.runsOf(window) {
		normalizer := r.normalizers[run.field]
		add := func(p text.Posting) {
			row := p.Row()
			r.frequencies[row] += int64(p.Frequency()) * normalizer.occurrence(run.block.Length(row))
			r.shares[row] = max(r.shares[row], run.share)
			bitmap(&found).Set(row)
		}
		for term := run.from; term < run.to; term++ {
			postings := run.block.Postings(int(term))
			if len(postings) <= probeCost*n {
				for _, p := range postings {
					if bitmap(candidates).Contains(p.Row()) {
						add(p)
					}
				}
				continue
			}
			for row := range bitmap(candidates).All {
				postings = postings[sort.Search(len(postings), func(i int) bool { return postings[i].Row() >= row }):]
				for ; len(postings) > 0 && postings[0].Row() == row; postings = postings[1:] {
					add(postings[0])
				}
			}
		}
	}
	for row := range bitmap(&found).All {
		r.scores[row] += score(c.limit, r.shares[row], r.frequencies[row])
		r.frequencies[row], r.shares[row] = 0, 0
	}
}

func (r *ranker) add(h scoredRow) {
	if h.score < r.last.score {
		return
	}
	h.id, _ = r.search.segments[h.segment].Source(h.row)
	if r.last.id != "" && compareRows(h, r.last) > 0 {
		return
	}
	if r.best = append(r.best, h); len(r.best) > r.k+r.k/2 {
		r.trim()
	}
}

// trim sorts the rows and keeps the best k.
func (r *ranker) trim() {
	slices.SortFunc(r.best, compareRows)
	if len(r.best) >= r.k {
		r.best, r.last = r.best[:r.k], r.best[r.k-1]
	}
}

func compareRows(x, y scoredRow) int {
	if x.score != y.score {
		return cmp.Compare(y.score, x.score)
	}
	return cmp.Compare(x.id, y.id)
}
