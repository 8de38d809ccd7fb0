// Package text splits texts into words and keeps an inverted index of them. The filter $text and
// ranked search both use it. Log records contain filters, so the way in which a text is split
// must not change.
//
//	split.go, characters.go, normalize.go  word splitting
//	join.go                                adjacent words that may be typed as one
//	legacy.go                              word splitting up to record format 5
//	index.go, builder.go, block.go         the inverted index
//	bloom.go                               the Bloom filter of the words in a block
package text

import "strings"

// Token is an occurrence of a word in a text.
type Token struct {
	// Word is the folded form of the word: in lower case, and without the accents and other marks that
	// writers often omit.
	Word string
	// Term is the form that the index stores. It equals Word unless folding changed more than the case;
	// then Word is followed by a zero byte and the original spelling in lower case, because stemmers need
	// the accents.
	Term string
	Kind Kind

	// Position is the token's position in the text, counted in words, and Next is the position of the
	// following word. A compound spans the positions of all its parts. For a Pair, Position equals Next.
	Position, Next int
	// From and To are byte offsets in the text. They are valid only with Splitter.Offsets.
	From, To int
}

// Kind distinguishes whole words from the additional tokens that overlap with them.
type Kind uint8

// The kinds of tokens.
const (
	Whole   Kind = iota // a word, or an isolated letter of a script without spaces
	Part                // a part of a compound, such as CO in CO₂
	Cluster             // a letter with its marks, in a script without spaces
	Pair                // two adjacent clusters
	Joined              // two adjacent words; see Splitter.Joins
)

// InQuery reports whether t must be looked up in the index when it occurs in a search text. Whole and Pair
// tokens together cover the entire text, so tokens of the other kinds need no lookup.
func (t *Token) InQuery() bool { return t.Kind == Whole || t.Kind == Pair }

// spellingMark separates the word and the spelling in a term. It sorts before all letters, so the
// terms of a word are adjacent.
const spellingMark = "\x00"

// SplitTerm splits a Token.Term into the folded word and its original spelling, which may be equal.
func SplitTerm(term string) (word, spelling string) {
	word, spelling, found := strings.Cut(term, spellingMark)
	if !found {
		return word, word
	}
	return word, spelling
}
