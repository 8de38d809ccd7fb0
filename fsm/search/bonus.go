package search

import (
	"math/bits"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// A row gets a bonus for the order of the words in its strings, in units of their inverse document
// frequencies. The index has no positions, so the strings are read.
const (
	// pairBonus is for two words that stand as they were typed. It counts the more frequent one.
	pairBonus = 0.5
	// stringBonus is for each word of a text, if a short string is that text.
	stringBonus = 4
	// inexactShare is the most that another short string with all the words gets of it.
	inexactShare = 0.6

	// maxReadBytes is how much is read of the long strings of a row.
	maxReadBytes = 64 << 10
)

// pair is two words of a query that count, with only stop words between them.
type pair struct {
	first, second *clause
	position      int // of the second
}

// pairs returns the pairs of the query.
func (s *Search) pairs() (pairs []pair) {
	var previous *clause
	for i, t := range s.query.typed {
		if t.word < 0 {
			continue
		}
		if previous != nil {
			pairs = append(pairs, pair{previous, &s.clauses[t.word], i})
		}
		previous = &s.clauses[t.word]
	}
	return pairs
}

// bonus returns the bonus of the pair in a field with a scale.
func (p *pair) bonus(scale float64) int64 {
	return int64(pairBonus * min(p.first.idf, p.second.idf) * scale)
}

// stringScore returns the part of a clause in the bonus of a string that is the text.
func (c *clause) stringScore(share float32, scale float64) int64 {
	return int64(stringBonus * c.idf * float64(bits.OnesCount32(uint32(c.positions))) * float64(share) * scale)
}

// coverage returns the share of stringBonus for a string that has all words of the query but is not
// its text, if so many of its words match.
func (q *Query) coverage(matching, words int) float64 {
	return inexactShare * float64(min(matching, len(q.typed))) / float64(words)
}

// reader computes the bonuses of rows.
type reader struct {
	search   *Search
	pairs    []pair
	counted  positions      // of the words that count
	initials [256]positions // of the words that a term with a first byte may match
	splitter text.Splitter

	// Of the current row:
	scales [maxTyped]float64 // of the best field that has a pair, by its position
	best   int64             // the highest bonus of a string
	// Of the current string:
	words  []positions       // what each of its words matches, with compounds written as in the query
	shares [maxTyped]float32 // of the best match of each typed word
}

func newReader(s *Search) *reader {
	r := &reader{search: s, pairs: s.pairs(), splitter: text.Splitter{Joins: true}}
	for i, t := range s.query.typed {
		r.initials[t.folded[0]] |= 1 << i
		if t.word < 0 {
			continue
		}
		r.counted |= 1 << i
		for term := range s.clauses[t.word].variants {
			r.initials[term[0]] |= 1 << i
		}
	}
	return r
}

// bonus returns the bonus of a row.
func (r *reader) bonus(row scoredRow) int64 {
	r.scales, r.best = [maxTyped]float64{}, 0
	unread := maxReadBytes
	for _, f := range r.search.query.fields {
		for value := range r.search.segments[row.segment].Source.Texts(row.row, f.path) {
			short := len(value) <= text.MaxShortBytes
			if !short {
				value = firstWords(value, unread)
				unread -= len(value)
			}
			r.words, r.shares = r.words[:0], [maxTyped]float32{}
			r.splitter.Split(value, r.addToken)
			r.findPairs(f.scale)
			if short {
				r.best = max(r.best, r.stringBonus(f.scale))
			}
		}
	}
	bonus := r.best
	for _, p := range r.pairs {
		bonus += p.bonus(r.scales[p.position])
	}
	return min(bonus, row.maxBonus)
}

// firstWords returns s, or if it is longer than n bytes, what precedes the last space among them.
func firstWords(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return s[:max(0, strings.LastIndexByte(s[:n], ' '))]
}

// addToken adds a token to the words of the current string.
func (r *reader) addToken(t *text.Token) {
	if !t.InQuery() && t.Kind != text.Joined {
		return
	}
	matches, joins := r.match(t)
	switch last := len(r.words) - 1; {
	case t.Kind == text.Joined && matches != 0:
		r.words = append(r.words[:last-1], matches)
	case t.Kind == text.Joined:
	case joins != 0:
		r.words = append(r.words, matches&^(joins<<1)|joins, joins<<1)
	default:
		r.words = append(r.words, matches)
	}
}

// match returns the typed words that a token matches, and those that it joins with the next.
func (r *reader) match(t *text.Token) (matches, joins positions) {
	for open := r.initials[t.Term[0]]; open != 0; open &= open - 1 {
		i := bits.TrailingZeros32(uint32(open))
		typed := &r.search.query.typed[i]
		share := typed.share(t.Word)
		if typed.word >= 0 {
			share = r.search.clauses[typed.word].tokenShare(t)
		}
		if share > 0 {
			matches |= 1 << i
			r.shares[i] = max(r.shares[i], float32(share))
		}
		if typed.joinShare(t.Term) > 0 {
			joins |= 1 << i
		}
	}
	return matches, joins
}

// findPairs notes the pairs in the current string. Any word may stand in the place of a stop word.
func (r *reader) findPairs(scale float64) {
	var next positions // those that would continue a pair
	for _, matches := range r.words {
		for found := next & matches & r.counted; found != 0; found &= found - 1 {
			i := bits.TrailingZeros32(uint32(found))
			r.scales[i] = max(r.scales[i], scale)
		}
		next = (matches&r.counted | next&^r.counted) << 1
	}
}

// stringBonus returns the bonus of the current string for being the text, or little more.
func (r *reader) stringBonus(scale float64) int64 {
	q := r.search.query
	var found positions
	exact, matching := len(r.words) == len(q.typed), 0
	for i, matches := range r.words {
		found |= matches
		matching += int(min(matches, 1))
		exact = exact && matches&(1<<i) != 0
	}
	if q.cut || found&r.counted != r.counted {
		return 0
	}
	var sum int64
	for i := range r.search.clauses {
		if c := &r.search.clauses[i]; c.positions != 0 {
			sum += c.stringScore(r.shares[bits.TrailingZeros32(uint32(c.positions))], scale)
		}
	}
	if exact {
		return sum
	}
	return int64(q.coverage(matching, len(r.words)) * float64(sum))
}
