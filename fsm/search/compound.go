package search

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// A compound may be written as one word in the query and as two in a document ("wifi" and "wi-fi"), or the
// reverse. The first case is handled by text.Joined tokens in the index, and the second by typedWord.join.

// minCompoundPrefix is the minimum length in bytes from which a prefix search also matches two adjacent
// document words as if they were one, as "spiderm*" matches "Spider-Man".
const minCompoundPrefix = 5

// joinedShare handles a query word, such as "wifi", that a document writes as two words. If term is such a
// pair of words (a text.Joined token) and matches t, it returns the fraction of the score that term earns.
// Otherwise it returns 0.
func (t *typedWord) joinedShare(term string) float64 {
	word, first, ok := text.SplitJoined(term)
	switch {
	case !ok || t.literal || t.word < 0 || len(t.folded) <= len(first):
		return 0
	case word != t.folded && len(t.folded) < minCompoundPrefix:
		return 0
	}
	return compoundShare * t.share(word)
}

// joinShare handles two query words, such as "wi fi", that a document writes as one word. If term matches t
// joined with the next query word, it returns the fraction of the score that term earns. Otherwise it
// returns 0.
func (t *typedWord) joinShare(term string) float64 {
	if t.join == nil {
		return 0
	}
	word, _ := text.SplitTerm(term)
	return compoundShare * t.join.share(word)
}

// isCompound reports whether term matches the query by joining two words, either in the document or in the
// query.
func (q *Query) isCompound(term string) bool {
	return slices.ContainsFunc(q.typed, func(t typedWord) bool {
		return t.joinedShare(term) > 0 || t.joinShare(term) > 0
	})
}

// addCompounds finds the terms in b that match the query when two words are written as one, such as "wifi"
// and "wi-fi". It records them as variants of the corresponding query words.
func (s *Search) addCompounds(b *text.Block) {
	typed := s.query.typed
	for i := range typed {
		t := &typed[i]
		if t.word < 0 {
			continue
		}
		from, to := b.Joined(t.folded, t.prefix && len(t.folded) >= minCompoundPrefix)
		for ; from < to; from++ {
			s.clauses[t.word].addVariant(b.Term(from), t.joinedShare(b.Term(from)))
		}
		if t.join == nil {
			continue
		}
		for from, to = b.Word(t.join.folded, t.join.prefix); from < to; from++ {
			term := b.Term(from)
			s.clauses[t.word].addVariant(term, t.joinShare(term))
			s.clauses[typed[i+1].word].addVariant(term, t.joinShare(term))
		}
	}
}
