package search

import (
	"github.com/kissvdb/kissvdb/fsm/text"
)

// stringBounds finds the most that the rows of a window can get of stringBonus, from the postings
// of their short strings. Its arrays are 0 between windows.
type stringBounds struct {
	sums    [text.WindowRows]int64   // of the best stringScore of each clause
	missing [text.WindowRows]lengths // those in which some clause does not occur
	// Of the current clause:
	scores  [text.WindowRows]int64
	lengths [text.WindowRows]lengths

	postings []text.Posting
}

// lengths is a set of the results of text.Posting.ShortWords: n is bit n-1.
type lengths uint8

// add adds the bounds of the matches in a window to dst, and the rows that have one to bounded.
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
		closeness := 1.0 // a compound changes the number of words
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

// addClause returns those of some rows that have a clause in a short string. If it is in a compound
// there, they are added to compounds.
func (b *stringBounds) addClause(q *Query, c *clause, window int, rows, compounds *text.Set) (found text.Set) {
	runs, n := c.runsOf(window), bitmap(rows).Count()
	for i := 0; i < len(runs) && n > 0; i++ {
		r := &runs[i]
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

// maxCloseness returns the highest share of stringBonus for a string that has one of some lengths.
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
