package search

import (
	"cmp"
	"slices"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// scorer uses the index to compute the base score of each match and an upper bound on its bonus.
//
// It skips most rows with the MaxScore algorithm (Turtle and Flood, 1995). A row is a candidate only if it
// contains a clause that could lift it to the threshold, and it is dropped as soon as the remaining clauses
// cannot make up the difference.
type scorer struct {
	search      *Search
	clauses     []boundedClause // the query words that count toward the score, in descending order of maxScore
	normalizers []normalizer    // one normalizer per searched field
	*accumulators
}

type boundedClause struct {
	*clause
	// limit is the clause's maxScore.
	limit float64
	// pairs lists the pairs of neighboring query words that are scored with this clause. Each pair
	// belongs to whichever of its two words comes later in scorer.clauses. A repeated word can form a
	// pair with itself.
	pairs []boundedPair
	// These two fields are upper bounds on what this clause and all later clauses can add to a row's
	// score, excluding stringBonus. The first bound holds for any row. The second holds for a row that
	// contains none of the earlier clauses.
	rest, alone int64
	// found holds the candidate rows of the current window that contain the clause.
	found text.Set
}

type boundedPair struct {
	other *boundedClause
	bonus int64
}

// accumulators holds running sums for each row of a window. They are reset to zero after each window.
type accumulators struct {
	scores      [text.WindowRows]int64
	bonuses     [text.WindowRows]int64
	frequencies [text.WindowRows]int64   // the term frequency of the current clause
	shares      [text.WindowRows]float32 // the score fraction of the current clause's best match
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

// addPair attaches p to whichever of its two clauses comes later in r.clauses. It does nothing if either
// clause occurs in no row.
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

// score calls visit for each match in the window. It may skip matches whose score cannot reach threshold.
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

// drop removes the candidate rows whose score plus bonus so far is below the given minimum.
func (r *scorer) drop(candidates *text.Set, least int64) {
	for row := range bitmap(candidates).All {
		if r.scores[row]+r.bonuses[row] < least {
			r.scores[row], r.bonuses[row] = 0, 0
			bitmap(candidates).Unset(row)
		}
	}
}

// accumulate adds the score of c, and the possible bonuses of its word pairs, to each candidate row that
// contains c.
func (r *scorer) accumulate(c *boundedClause, window int, candidates *text.Set) {
	c.found = text.Set{}
	n := bitmap(candidates).Count()
	if n == 0 {
		return
	}
	for _, terms := range c.rangesIn(window) {
		normalizer := r.normalizers[terms.field]
		r.postings = terms.appendPostings(r.postings[:0], candidates, n)
		for _, p := range r.postings {
			row := p.Row()
			r.frequencies[row] += int64(p.Frequency()) * normalizer.occurrence(terms.block.Length(row))
			r.shares[row] = max(r.shares[row], terms.share)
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
