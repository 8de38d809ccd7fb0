package search

import (
	"math/bits"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// A row gets a bonus if its strings contain the query words in the order of the query. Bonuses are
// multiples of the words' inverse document frequencies. The index does not store word positions, so
// computing a bonus requires reading the row.
const (
	// pairBonus is awarded for two neighboring query words that are also neighbors in the row. It is
	// multiplied by the lower of their inverse document frequencies.
	pairBonus = 0.5
	// stringBonus is awarded for each query word if a short string, such as a title, consists of exactly
	// the query text.
	stringBonus = 4
	// inexactShare applies to a short string that contains all query words but is not exactly the query
	// text. Such a string gets at most this fraction of stringBonus.
	inexactShare = 0.6

	// maxReadBytes limits how many bytes of a row's long strings are read to compute its bonus.
	maxReadBytes = 64 << 10
)

// pair is two scored query words that are adjacent, or separated only by stop words.
type pair struct {
	first, second *clause
	position      int // the index of the second word in Query.typed
}

// pairs returns all pairs of neighboring scored words in the query.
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

// bonus returns the bonus for finding the pair in a field whose relative weight is scale.
func (p *pair) bonus(scale float64) int64 {
	return int64(pairBonus * min(p.first.idf, p.second.idf) * scale)
}

// stringScore returns how much the query word c contributes to the bonus for a string that equals the query
// text. The parameter share is below 1 if the word matched inexactly, and scale is the relative weight of
// the field.
func (c *clause) stringScore(share float32, scale float64) int64 {
	return int64(stringBonus * c.idf * float64(bits.OnesCount32(uint32(c.positions))) * float64(share) * scale)
}

// coverage returns the fraction of stringBonus for a string that contains all query words but is not
// exactly the query text. words is the number of words in the string, and matching is how many of them
// match the query.
func (q *Query) coverage(matching, words int) float64 {
	return inexactShare * float64(min(matching, len(q.typed))) / float64(words)
}

// reader reads the strings of rows to compute their word order bonuses.
type reader struct {
	search *Search
	pairs  []pair
	// counted holds the positions of the scored query words.
	counted positions
	// initials is indexed by the first byte of a document word, and holds the positions of the query words
	// that such a word might match. The other query words need not be compared with it.
	initials [256]positions
	splitter text.Splitter

	// scales has an entry for each pair of neighboring query words, at index pair.position. The entry is
	// the highest relative weight among the fields of the current row that contain the pair.
	scales [maxTyped]float64
	// best is the highest string bonus found in the current row.
	best int64
	// words holds, for each word of the current string, the query positions that it matches. If the string
	// has "wifi" where the query has "wi fi", or the reverse, the entries follow the query's division into
	// words.
	words []positions
	// shares holds, for each query position, the fraction of the full score that the word's best match in
	// the current string earns.
	shares [maxTyped]float32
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

// bonus reads the row and returns its word order bonus.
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

// firstWords returns s if it has at most n bytes. Otherwise it cuts s at the last space within the first n
// bytes.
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

// match returns the positions of the query words that t matches. joins holds the positions at which t
// matches the query word and its successor written as one word.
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

// findPairs records in r.scales which pairs of neighboring query words occur in the current string. A stop
// word between the two words matches any word, so the query "king of spain" finds a pair in "king in spain".
func (r *reader) findPairs(scale float64) {
	// next holds the positions of the query words that would complete a pair if they came next in the
	// string.
	var next positions
	for _, matches := range r.words {
		for found := next & matches & r.counted; found != 0; found &= found - 1 {
			i := bits.TrailingZeros32(uint32(found))
			r.scales[i] = max(r.scales[i], scale)
		}
		next = (matches&r.counted | next&^r.counted) << 1
	}
}

// stringBonus returns the full bonus if the current string equals the query text, a reduced bonus if it
// merely contains all scored query words, and 0 otherwise.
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
