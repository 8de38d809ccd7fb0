package search

import (
	"maps"
	"slices"
	"sort"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// run is adjacent terms of a block that stand for a clause.
type run struct {
	block    *text.Block
	from, to int32
	field    int16
	compound bool // see Query.isCompound
	share    float32
}

// variant is an entry of clause.variants.
type variant struct {
	term     string
	share    float64
	compound bool
}

// variantsOf returns the variants of a clause, by term.
func (q *Query) variantsOf(c *clause) (variants []variant) {
	for _, term := range slices.Sorted(maps.Keys(c.variants)) {
		variants = append(variants, variant{term, c.variants[term], q.isCompound(term)})
	}
	return variants
}

// occurs reports whether a live row has the word of a clause as a whole, or one of its variants.
// With asPrefix, a longer word that begins with it counts, too.
func (s *Search) occurs(c *clause, asPrefix bool) bool {
	typed, variants := pattern{folded: c.folded, prefix: asPrefix}, s.query.variantsOf(c)
	for i := range s.windows {
		w := &s.windows[i]
		var rows text.Set
		for _, r := range typed.appendRuns(nil, w, variants) {
			r.block.AddTo(&rows, int(r.from), int(r.to))
		}
		bitmap(&rows).And(w.live)
		if rows != (text.Set{}) {
			return true
		}
	}
	return false
}

// lookUp finds the postings of the clauses in the next window, and counts their rows. It returns the
// live rows that have some of the clauses that count, and those that have all of them.
func (s *Search) lookUp(window int) (some, every text.Set) {
	w := &s.windows[window]
	copy(every[:], w.live)
	for i := range s.clauses {
		c := &s.clauses[i]
		c.runs = c.appendRuns(c.runs, w, c.sorted)
		c.ends = append(c.ends, len(c.runs))
		if len(c.runsOf(window)) == 0 {
			if c.count > 0 {
				every = text.Set{}
			}
			continue
		}
		var rows text.Set
		c.addRows(&rows, window)
		bitmap(&rows).And(w.live)
		c.rows += bitmap(&rows).Count()
		if c.count > 0 {
			bitmap(&some).Or(rows[:])
			bitmap(&every).And(rows[:])
		}
	}
	return some, every
}

// appendRuns appends the terms of a window that stand for the pattern or are among its variants, each once.
func (p *pattern) appendRuns(runs []run, w *window, variants []variant) []run {
	for field, b := range w.allBlocks {
		add := func(from, to int, share float64) {
			if from < to {
				runs = append(runs, run{b, int32(from), int32(to), int16(field), false, float32(share)})
			}
		}
		exact, longer := b.Word(p.folded, false)
		add(exact, longer, exactShare)
		end := longer
		if p.prefix {
			exact, end = b.Word(p.folded, true)
			longer = max(longer, exact)
		}
		for _, v := range variants {
			i, found := b.Find(v.term)
			if !found {
				continue
			}
			add(i, i+1, v.share)
			runs[len(runs)-1].compound = v.compound
			if longer <= i && i < end {
				add(longer, i, prefixShare)
				longer = i + 1
			}
		}
		add(longer, end, prefixShare)
	}
	return runs
}

// runsOf returns the runs in a window.
func (c *clause) runsOf(window int) []run {
	if window == 0 {
		return c.runs[:c.ends[0]]
	}
	return c.runs[c.ends[window-1]:c.ends[window]]
}

// addRows adds the rows of a window that have the clause to dst, live or not.
func (c *clause) addRows(dst *text.Set, window int) {
	for _, r := range c.runsOf(window) {
		r.block.AddTo(dst, int(r.from), int(r.to))
	}
}

// probeCost is how many postings are read in the time of a binary search among them.
const probeCost = 32

// appendPostings appends the postings of a run for some rows, of which there are n.
func (r *run) appendPostings(dst []text.Posting, rows *text.Set, n int) []text.Posting {
	for term := r.from; term < r.to; term++ {
		postings := r.block.Postings(int(term))
		if len(postings) <= probeCost*n {
			for _, p := range postings {
				if bitmap(rows).Contains(p.Row()) {
					dst = append(dst, p)
				}
			}
			continue
		}
		for row := range bitmap(rows).All {
			postings = postings[sort.Search(len(postings), func(i int) bool { return postings[i].Row() >= row }):]
			for ; len(postings) > 0 && postings[0].Row() == row; postings = postings[1:] {
				dst = append(dst, postings[0])
			}
		}
	}
	return dst
}
