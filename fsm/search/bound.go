package search

import (
	"github.com/kissvdb/kissvdb/fsm/text"
)

// stringBounds computes, for each row in a window, an upper bound on the bonus for a short string that
// contains all query words (see stringBonus). It uses only the index, and does not read the rows. Its
// arrays are reset to zero after each window.
type stringBounds struct {
	// sums holds the bonus that each row would get if one of its strings were equal to the query text.
	// Each query word adds its best stringScore to that bonus.
	sums [text.WindowRows]int64
	// missing holds, for each row, a set of string lengths, counted in words. Length n is in the set if
	// some query word occurs in none of the row's n-word strings. No string of that length can then
	// contain all query words.
	missing [text.WindowRows]lengths
	// The remaining fields are scratch space for the clause being processed.
	scores  [text.WindowRows]int64
	lengths [text.WindowRows]lengths

	postings []text.Posting
}

// lengths is a set of string lengths in words, as returned by text.Posting.ShortWords. Length n is bit n-1.
type lengths uint8

// add stores in dst an upper bound on the bonus (see stringBonus) of each matching row in the window. Rows
// whose bound is positive are added to the set that bounded points to.
func (b *stringBounds) add(dst *[text.WindowRows]int64, bounded *text.Set, s *Search, window int) {
	w := &s.windows[window]
	if s.query.cut || w.complete == nil {
		return
	}
	rows := *w.complete
	bitmap(&rows).And(w.matches)
	var (
		visited   = rows
		compounds text.Set
	)
	for i := range s.clauses {
		if c := &s.clauses[i]; c.count > 0 {
			rows = b.addClause(s.query, c, window, &rows, &compounds)
		}
	}
	for row := range bitmap(&rows).All {
		// A string normally gets only part of the bonus if it has more or fewer words than the
		// query. With a compound, however, the word counts can differ in a full match, as when
		// "wifi" matches "wi fi". So assume the full bonus for a row that matches a compound.
		closeness := 1.0
		if !bitmap(&compounds).Contains(row) {
			closeness = s.query.maxCloseness(^b.missing[row])
		}
		if dst[row] = int64(closeness * float64(b.sums[row])); dst[row] > 0 {
			bitmap(bounded).Set(row)
		}
	}
	for row := range bitmap(&visited).All {
		b.sums[row], b.missing[row] = 0, 0
	}
}

// addClause returns the subset of rows in which c occurs in a short string, and updates their sums. Rows in
// which c occurs as a compound are also added to compounds.
func (b *stringBounds) addClause(q *Query, c *clause, window int, rows, compounds *text.Set) (found text.Set) {
	ranges, n := c.rangesIn(window), bitmap(rows).Count()
	for i := 0; i < len(ranges) && n > 0; i++ {
		r := &ranges[i]
		score := c.stringScore(r.share, q.fields[r.field].scale)
		b.postings = r.appendPostings(b.postings[:0], rows, n)
		for _, p := range b.postings {
			if p.ShortWords() == 0 {
				continue
			}
			row := p.Row()
			b.scores[row] = max(b.scores[row], score)
			b.lengths[row] |= 1 << (p.ShortWords() - 1)
			bitmap(&found).Set(row)
			if r.compound {
				bitmap(compounds).Set(row)
			}
		}
	}
	for row := range bitmap(&found).All {
		b.sums[row] += b.scores[row]
		b.missing[row] |= ^b.lengths[row]
		b.scores[row], b.lengths[row] = 0, 0
	}
	return found
}

// maxCloseness returns the largest fraction of stringBonus that a string can get, given the set of word
// counts that the string might have.
func (q *Query) maxCloseness(possible lengths) (closeness float64) {
	for words := 1; words <= text.MaxShortWords; words++ {
		switch {
		case possible&(1<<(words-1)) == 0:
		case words == min(len(q.typed), text.MaxShortWords):
			return 1
		default:
			closeness = max(closeness, q.coverage(words, words))
		}
	}
	return closeness
}
