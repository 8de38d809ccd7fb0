package search

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// phrase is a sequence of words that must, or must not, occur consecutively in a string. The index stores
// no word positions, so it only finds the rows that contain all the words; the sequence is then verified by
// reading those rows.
type phrase struct {
	// words lists the words to look up, as indexes into Query.words.
	words []int
	// sequence lists the words in order. In scripts without spaces, each character cluster is one element.
	sequence []pattern
	excluded bool
}

// phraseMatcher finds the occurrences of a phrase in the tokens of a string.
type phraseMatcher struct {
	sequence []pattern
	open     []partialMatch
	// forks is set once the string has had a word that is reported both as a whole and in parts, such as
	// CO₂. The same partial match can then be reached in several ways, and must be deduplicated.
	forks bool
}

// partialMatch is an occurrence of the beginning of a phrase.
type partialMatch struct {
	length int // the number of patterns matched so far
	next   int // the position that the next token must have
	from   int // the byte offset at which the first token starts
}

// reset prepares the matcher for another string.
func (m *phraseMatcher) reset() { m.open, m.forks = m.open[:0], false }

// step consumes the token t. If t completes an occurrence of the phrase, step returns the byte offset at
// which the occurrence starts.
func (m *phraseMatcher) step(t *text.Token) (from int, found bool) {
	if t.Kind == text.Pair || t.Kind == text.Joined {
		return 0, false
	}
	// Drop the partial matches that needed a word at an earlier position than t. Do not do this if t is
	// only a part of a word, such as the 2 of CO₂: the whole word is reported afterwards, with the position
	// of its first part, and might still continue them.
	if len(m.open) > 0 && t.Kind != text.Part {
		m.open = slices.DeleteFunc(m.open, func(o partialMatch) bool { return o.next < t.Position })
	}
	m.forks = m.forks || t.Kind == text.Part
	advance := func(o partialMatch) {
		switch {
		case o.next != t.Position || m.sequence[o.length].share(t.Word) == 0:
		case o.length+1 == len(m.sequence):
			from, found = o.from, true
		default:
			o.length, o.next = o.length+1, t.Next
			same := func(p partialMatch) bool { return p.length == o.length && p.next == o.next }
			if !m.forks || !slices.ContainsFunc(m.open, same) {
				m.open = append(m.open, o)
			}
		}
	}
	for _, o := range m.open {
		advance(o)
	}
	advance(partialMatch{next: t.Position, from: t.From})
	return from, found
}
