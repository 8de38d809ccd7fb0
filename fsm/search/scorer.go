package search

import (
	"cmp"
	"slices"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// scorer computes from the index the base scores of matches, and the most that their bonuses can be.
//
// It skips most rows by MaxScore (Turtle and Flood, 1995): a row needs one of the clauses that can
// lift it to a threshold, and is dropped when the rest cannot.
type scorer struct {
	search      *Search
	clauses     []boundedClause // those that count, the highest limit first
	normalizers []normalizer    // of each field
	*accumulators
}

type boundedClause struct {
	*clause
	limit float64       // its maxScore
	pairs []boundedPair // those with itself or an earlier clause
	// The most that it and the later clauses add to a row, without stringBonus: to any row, and to one
	// that has none of the earlier ones.
	rest, alone int64
	found       text.Set // the candidates that have it
}

type boundedPair struct {
	other *boundedClause
	bonus int64
}

// accumulators has sums for the rows of a window. They are 0 between windows.
type accumulators struct {
	scores      [text.WindowRows]int64
	bonuses     [text.WindowRows]int64
	frequencies [text.WindowRows]int64   // of the current clause
	shares      [text.WindowRows]float32 // of its best term
	strings     stringBounds
	postings    []text.Posting
}

var accumulatorPool = sync.Pool{New: func() any { return new(accumulators) }}

// newScorer returns a scorer, which must be closed.
func newScorer(s *Search) *scorer {
	r := &scorer{search: s, accumulators: accumulatorPool.Get().(*accumulators)}
	for i, f := range s.query.fields {
		r.normalizers = append(r.normalizers, newNormalizer(f.weight, &s.statistics.fields[i]))
	}
	for i := range s.clauses {
		if c := &s.clauses[i]; c.count > 0 && c.rows > 0 {
			r.clauses = append(r.clauses, boundedClause{clause: c, limit: maxScore(c)})
		}
	}
	slices.SortFunc(r.clauses, func(x, y boundedClause) int { return cmp.Compare(y.limit, x.limit) })
	for _, p := range s.pairs() {
		r.addPair(p)
	}
	var rest, alone int64
	for i := range slices.Backward(r.clauses) {
		c := &r.clauses[i]
		rest += c.rest + int64(c.limit)
		alone += c.alone + int64(c.limit)
		c.rest, c.alone = rest, alone
	}
	return r
}

// addPair adds a pair to the later of its clauses, if both occur.
func (r *scorer) addPair(p pair) {
	i := slices.IndexFunc(r.clauses, func(c boundedClause) bool { return c.clause == p.first })
	j := slices.IndexFunc(r.clauses, func(c boundedClause) bool { return c.clause == p.second })
	if i < 0 || j < 0 {
		return
	}
	earlier, later := &r.clauses[min(i, j)], &r.clauses[max(i, j)]
	later.pairs = append(later.pairs, boundedPair{earlier, p.bonus(1)})
	later.rest += p.bonus(1)
	earlier.alone += p.bonus(1)
}

func (r *scorer) close() { accumulatorPool.Put(r.accumulators) }

// score calls visit for the matches in a window. It may omit those that cannot reach a threshold.
func (r *scorer) score(window int, threshold int64, visit func(row uint32, score, maxBonus int64)) {
	w := &r.search.windows[window]
	var set text.Set
	candidates := bitmap(&set)
	r.strings.add(&r.bonuses, &set, r.search, window)
	for i := 0; i < len(r.clauses) && r.clauses[i].alone >= threshold; i++ {
		r.clauses[i].addRows(&set, window)
	}
	candidates.And(w.matches)
	for i := range r.clauses {
		c := &r.clauses[i]
		if c.rest < threshold {
			r.drop(&set, threshold-c.rest)
		}
		r.accumulate(c, window, &set)
	}
	for row := range candidates.All {
		visit(w.first+row, r.scores[row], r.bonuses[row])
		r.scores[row], r.bonuses[row] = 0, 0
	}
}

// drop removes the candidates that have not reached a sum.
func (r *scorer) drop(candidates *text.Set, least int64) {
	for row := range bitmap(candidates).All {
		if r.scores[row]+r.bonuses[row] < least {
			r.scores[row], r.bonuses[row] = 0, 0
			bitmap(candidates).Unset(row)
		}
	}
}

// accumulate adds the score of a clause to the candidates, and the bonuses of its pairs.
func (r *scorer) accumulate(c *boundedClause, window int, candidates *text.Set) {
	c.found = text.Set{}
	n := bitmap(candidates).Count()
	if n == 0 {
		return
	}
	for _, run := range c.runsOf(window) {
		normalizer := r.normalizers[run.field]
		r.postings = run.appendPostings(r.postings[:0], candidates, n)
		for _, p := range r.postings {
			row := p.Row()
			r.frequencies[row] += int64(p.Frequency()) * normalizer.occurrence(run.block.Length(row))
			r.shares[row] = max(r.shares[row], run.share)
			bitmap(&c.found).Set(row)
		}
	}
	for row := range bitmap(&c.found).All {
		r.scores[row] += score(c.limit, r.shares[row], r.frequencies[row])
		r.frequencies[row], r.shares[row] = 0, 0
		for _, p := range c.pairs {
			if bitmap(&p.other.found).Contains(row) {
				r.bonuses[row] += p.bonus
			}
		}
	}
}
