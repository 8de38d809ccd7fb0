package search

import (
	"strings"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// A share is the fraction of a query word's score that a matching term earns. Inexact matches earn less
// than the word as typed.
const (
	exactShare    = 1.0
	stemShare     = 0.8
	compoundShare = 0.8
	prefixShare   = 0.5
	typoShare     = 0.5 // the share for one typo; two typos earn half as much
)

// clause is a query word together with its variants: the other terms in the collection that match it, such
// as inflections and misspellings. BM25 treats them all as one term, so a rare variant scores no higher
// than the word itself.
type clause struct {
	word
	// stems holds the word's stems. If they are empty, the word matches no inflected forms.
	stems stems
	// letters summarizes the word's letters, for finding typos.
	letters letters
	// maxTypos is the number of typos tolerated if the word occurs nowhere in the collection.
	maxTypos int
	// variants maps each other term that the word matches to its share of the score.
	variants map[string]float64
	// completesTypo is set if the query word is treated as both unfinished and misspelled. It then matches
	// every word that has a prefix within one typo of it.
	completesTypo bool

	// sorted lists the variants in term order. It is set once all variants have been found.
	sorted []variant
	// ranges lists the ranges of index terms that match the clause, ordered by window.
	ranges []termRange
	// ends holds, for each window, the index in ranges at which the window's ranges end.
	ends []int
	// rows is the number of live rows in which the clause occurs.
	rows int
	// idf is the clause's inverse document frequency, times scoreScale.
	idf float64
}

func newClauses(q *Query) []clause {
	clauses := make([]clause, len(q.words))
	for i, w := range q.words {
		c := &clauses[i]
		c.word = w
		if w.literal || !hasVariants(w.term) {
			continue
		}
		c.stems, c.letters = q.language.stems(w.term), lettersOf(w.term)
		if w.loose {
			c.maxTypos = c.letters.maxTypos()
			c.completesTypo = w.unfinished && c.maxTypos > 0
		}
	}
	return clauses
}

// maxVariantBytes is the length above which a term is not treated as a natural-language word, and so has no
// variants.
const maxVariantBytes = 256

// hasVariants reports whether term takes part in stemming and typo matching. Numbers and codes do not,
// which also keeps most identifiers out of a Vocabulary.
func hasVariants(term string) bool {
	if _, _, joined := text.SplitJoined(term); joined || len(term) > maxVariantBytes {
		return false
	}
	return !strings.ContainsAny(term, "0123456789") && !text.IsUnspaced(term)
}

// relation is a way in which a term can be a variant of a word.
type relation uint8

const (
	byStem relation = iota
	byTypo
)

// has reports whether the clause can have variants of the given kind.
func (c *clause) has(by relation) bool {
	return by == byStem && c.stems != stems{} || by == byTypo && c.maxTypos > 0
}

// share returns the fraction of the pattern's score that the given word earns. The word must be in lower
// case and without accents. The result is exactShare if the word equals the pattern, prefixShare if p.prefix
// is set and the word begins with the pattern, and 0 otherwise.
func (p *pattern) share(word string) float64 {
	switch {
	case word == p.folded:
		return exactShare
	case p.prefix && strings.HasPrefix(word, p.folded):
		return prefixShare
	}
	return 0
}

// tokenShare returns the fraction of the clause's score that t earns, or 0 if t does not match the clause.
func (c *clause) tokenShare(t *text.Token) float64 { return max(c.share(t.Word), c.variants[t.Term]) }

// candidate is a term that may be a variant of a query word, with the stems and letters needed to decide
// that.
type candidate struct {
	term    string
	stems   stems
	letters letters
}

// variantShare returns the fraction of the clause's score that v earns as a variant of the given kind, or 0
// if v is not such a variant.
func (c *clause) variantShare(v *candidate, by relation) float64 {
	switch {
	case by == byStem && c.stems.overlap(v.stems):
		return stemShare
	case by == byTypo && c.maxTypos > 0 && c.letters.near(v.letters, c.maxTypos):
		word, _ := text.SplitTerm(v.term)
		if typos := Distance(c.folded, word); typos > 0 && typos <= c.maxTypos {
			return c.typoShare() / float64(typos)
		}
	}
	if by == byTypo && c.completesTypo && c.letters.mayBegin(v.letters) && beginsWithTypo(v.term, c.folded) {
		return c.typoShare() * prefixShare
	}
	return 0
}

// typoShare returns the fraction of the score for a match with one typo. It is lower for a prefix, which is
// more likely unfinished than misspelled.
func (c *clause) typoShare() float64 {
	if c.prefix {
		return typoShare * prefixShare
	}
	return typoShare
}

// consider adds v to the clause's variants if it is a variant of the given kind.
func (c *clause) consider(v *candidate, by relation) { c.addVariant(v.term, c.variantShare(v, by)) }

// addVariant records term as a variant, unless the term already matches with at least the given share.
func (c *clause) addVariant(term string, share float64) {
	if share == 0 {
		return
	}
	if word, _ := text.SplitTerm(term); share > max(c.share(word), c.variants[term]) {
		if c.variants == nil {
			c.variants = map[string]float64{}
		}
		c.variants[term] = share
	}
}

// maxMemoized is the maximum number of irrelevant terms that a search remembers to avoid stemming them
// again.
const maxMemoized = 1 << 14

// relevant returns a function that reports whether a term may match any clause of the query.
func (s *Search) relevant() func(term string) bool {
	irrelevant := map[string]bool{}
	return func(term string) bool {
		if irrelevant[term] {
			return false
		}
		if s.query.isCompound(term) {
			return true
		}
		word, _ := text.SplitTerm(term)
		var v candidate
		if hasVariants(term) {
			v = candidate{term, s.query.language.stems(term), lettersOf(term)}
		}
		for i := range s.clauses {
			c := &s.clauses[i]
			if c.share(word) > 0 || c.variantShare(&v, byStem) > 0 || c.variantShare(&v, byTypo) > 0 {
				return true
			}
		}
		if len(irrelevant) < maxMemoized && v.term != "" {
			irrelevant[strings.Clone(term)] = true
		}
		return false
	}
}
