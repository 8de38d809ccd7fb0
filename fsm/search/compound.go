package search

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// A compound may be one word in the text of a query and two in a document, or the reverse. For the
// first case the index has text.Joined tokens, and for the second the query has typedWord.join.

// minCompoundPrefix is the length in bytes from which an unfinished word matches two words.
const minCompoundPrefix = 5

// joinedShare returns the share of the term of a text.Joined token that the word stands for; 0 for
// other terms.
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

// joinShare returns the share of a term that is the word together with the next one; 0 for others.
func (t *typedWord) joinShare(term string) float64 {
	if t.join == nil {
		return 0
	}
	word, _ := text.SplitTerm(term)
	return compoundShare * t.join.share(word)
}

// isCompound reports whether a term is a compound that the query may stand for.
func (q *Query) isCompound(term string) bool {
	return slices.ContainsFunc(q.typed, func(t typedWord) bool {
		return t.joinedShare(term) > 0 || t.joinShare(term) > 0
	})
}

// addCompounds adds the compounds in a block to the variants of the clauses.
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
