// Package text splits texts into words and keeps an inverted index of them. The filter $text and
// ranked search share both. Records contain filters, so the words of a text must not change.
//
//	split.go, characters.go, normalize.go  word splitting
//	join.go                                adjacent words that may be typed as one
//	legacy.go                              word splitting up to record format 5
//	index.go, builder.go, block.go         the inverted index
//	bloom.go                               the words that a block certainly lacks
package text

import "strings"

// Token is an occurrence of a word in a text.
type Token struct {
	// Word is folded: in lower case, and without the marks that writers often omit.
	Word string
	// Term is what the index stores: Word, followed by a zero byte and the spelling in lower
	// case if folding has changed more than the case. Stemmers need the accents.
	Term string
	Kind Kind

	// Position is the number of the token in its text, and Next that of the token after it. A
	// compound spans the positions of its parts; a pair spans none.
	Position, Next int
	// From and To are byte offsets in the text. They are valid only with Splitter.Offsets.
	From, To int
}

// Kind is the way in which a token overlaps with others.
type Kind uint8

// The kinds of tokens.
const (
	Whole   Kind = iota // a word, or a cluster that stands alone
	Part                // of a compound, such as CO in CO₂
	Cluster             // a letter with its marks, in a script without spaces
	Pair                // of adjacent clusters
	Joined              // two adjacent words; see Splitter.Joins
)

// InQuery reports whether a search for a text looks for this token of it. The other tokens
// overlap with these.
func (t *Token) InQuery() bool { return t.Kind == Whole || t.Kind == Pair }

// spellingMark separates the word and the spelling in a term. It sorts before all letters, so the
// terms of a word are adjacent.
const spellingMark = "\x00"

// SplitTerm returns the word of a term, and its spelling, which may be the same.
func SplitTerm(term string) (word, spelling string) {
	word, spelling, found := strings.Cut(term, spellingMark)
	if !found {
		return word, word
	}
	return word, spelling
}
