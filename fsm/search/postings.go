package search

import (
	"maps"
	"slices"
	"sort"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// termRange is a range of consecutive terms in a block that all match a clause.
type termRange struct {
	block    *text.Block
	from, to int32
	field    int16
	compound bool // whether the term matches by joining two words
	share    float32
}

// variant is an entry of clause.variants.
type variant struct {
	term     string
	share    float64
	compound bool
}

// variantsOf returns the variants of c, sorted by term.
func (q *Query) variantsOf(c *clause) (variants []variant) {
	for _, term := range slices.Sorted(maps.Keys(c.variants)) {
		variants = append(variants, variant{term, c.variants[term], q.isCompound(term)})
	}
	return variants
}

// occurs reports whether any live row contains the word of c or one of its variants. If asPrefix is set,
// longer words that begin with the word count too.
func (s *Search) occurs(c *clause, asPrefix bool) bool {
	typed, variants := pattern{folded: c.folded, prefix: asPrefix}, s.query.variantsOf(c)
	for i := range s.windows {
		w := &s.windows[i]
		var rows text.Set
		for _, r := range typed.appendRanges(nil, w, variants) {
			r.block.AddTo(&rows, int(r.from), int(r.to))
		}
		bitmap(&rows).And(w.live)
		if rows != (text.Set{}) {
			return true
		}
	}
	return false
}

// lookUp finds the index terms that match each query word in the given window of rows, and updates the
// words' row counts. It returns two sets of live rows: the rows that contain at least one query word, and
// the rows that contain every query word. Both sets ignore the words that do not count toward the score.
// lookUp must be called for the windows in order.
func (s *Search) lookUp(window int) (some, every text.Set) {
	w := &s.windows[window]
	copy(every[:], w.live)
	for i := range s.clauses {
		c := &s.clauses[i]
		c.ranges = c.appendRanges(c.ranges, w, c.sorted)
		c.ends = append(c.ends, len(c.ranges))
		if len(c.rangesIn(window)) == 0 {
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

// appendRanges appends the ranges of terms in w that match the pattern or one of the variants. No term is
// included twice.
func (p *pattern) appendRanges(ranges []termRange, w *window, variants []variant) []termRange {
	for field, b := range w.allBlocks {
		add := func(from, to int, share float64) {
			if from < to {
				ranges = append(ranges, termRange{b, int32(from), int32(to), int16(field), false, float32(share)})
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
			ranges[len(ranges)-1].compound = v.compound
			if longer <= i && i < end {
				add(longer, i, prefixShare)
				longer = i + 1
			}
		}
		add(longer, end, prefixShare)
	}
	return ranges
}

// rangesIn returns the ranges of terms that match the clause in the given window.
func (c *clause) rangesIn(window int) []termRange {
	if window == 0 {
		return c.ranges[:c.ends[0]]
	}
	return c.ranges[c.ends[window-1]:c.ends[window]]
}

// addRows adds to dst the rows of the window in which the clause occurs, including rows that are not live.
func (c *clause) addRows(dst *text.Set, window int) {
	for _, r := range c.rangesIn(window) {
		r.block.AddTo(dst, int(r.from), int(r.to))
	}
}

// probeCost is the cost of a binary search in a posting list, as the number of postings that can be scanned
// in the same time.
const probeCost = 32

// appendPostings appends the postings of r's terms that belong to the given rows. n is the number of rows
// in that set.
func (r *termRange) appendPostings(dst []text.Posting, rows *text.Set, n int) []text.Posting {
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
