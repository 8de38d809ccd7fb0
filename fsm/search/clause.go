package search

import (
	"strings"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// A match that is not the word as typed gets a share of its score.
const (
	exactShare    = 1.0
	stemShare     = 0.8
	compoundShare = 0.8
	prefixShare   = 0.5
	typoShare     = 0.5 // divided by the number of typos
)

// clause is a word of the query with everything that stands for it in the collection. BM25 takes
// all of that as one term, so a rare variant counts no more than the word.
type clause struct {
	word
	stems    stems              // none = it matches no other forms
	letters  letters            // of the word
	maxTypos int                // if it occurs nowhere
	variants map[string]float64 // the terms of other words that it matches, with their shares
	// completesTypo is set if the clause matches the words whose beginning is one typo away.
	completesTypo bool

	sorted []variant // variants, once they are complete
	runs   []run     // its postings, by window
	ends   []int     // of the runs of each window
	rows   int       // the number of live rows that have it
	idf    float64   // its inverse document frequency, times scoreScale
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

// maxVariantBytes is the length above which a term is no word of a language.
const maxVariantBytes = 256

// hasVariants reports whether a term can have other forms or typos, or be one. Numbers and codes
// cannot, which also keeps most identifiers out of a vocabulary.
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

// has reports whether the clause can have variants by a relation.
func (c *clause) has(by relation) bool {
	return by == byStem && c.stems != stems{} || by == byTypo && c.maxTypos > 0
}

// share returns the share of a folded word that is the pattern or completes it; 0 for others.
func (p *pattern) share(word string) float64 {
	switch {
	case word == p.folded:
		return exactShare
	case p.prefix && strings.HasPrefix(word, p.folded):
		return prefixShare
	}
	return 0
}

// tokenShare returns the share of a token that stands for the clause; 0 for others.
func (c *clause) tokenShare(t *text.Token) float64 { return max(c.share(t.Word), c.variants[t.Term]) }

// candidate is a term that may be a variant, with what the relation compares.
type candidate struct {
	term    string
	stems   stems
	letters letters
}

// variantShare returns the share of a candidate that is a variant by a relation; 0 for others.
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

// typoShare returns the share of one typo. An unfinished word is less likely to have one.
func (c *clause) typoShare() float64 {
	if c.prefix {
		return typoShare * prefixShare
	}
	return typoShare
}

// consider adds a candidate to the variants, if it is one.
func (c *clause) consider(v *candidate, by relation) { c.addVariant(v.term, c.variantShare(v, by)) }

// addVariant adds a term to the variants, unless it has that share already.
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

// maxMemoized is how many terms a search remembers as irrelevant, which spares it their stems.
const maxMemoized = 1 << 14

// relevant returns a function that reports whether a term may stand for one of the clauses.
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
