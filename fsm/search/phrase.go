package search

import (
	"slices"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// phrase is words that must, or must not, follow one another within a string. The index has no
// positions: it finds the rows with all of the words, whose texts are then read.
type phrase struct {
	words    []int     // what the index is asked for, as indexes of Query.words
	sequence []pattern // words, or clusters of a script without spaces
	excluded bool
}

// phraseMatcher finds the occurrences of a phrase in the tokens of a string.
type phraseMatcher struct {
	sequence []pattern
	open     []partialMatch
	forks    bool // the string has compounds, so several paths may lead to one partial match
}

// partialMatch is an occurrence of the beginning of a phrase.
type partialMatch struct {
	length int // in patterns
	next   int // the position at which it must go on
	from   int // text.Token.From of its first token
}

// reset prepares the matcher for another string.
func (m *phraseMatcher) reset() { m.open, m.forks = m.open[:0], false }

// step consumes a token. If an occurrence ends with it, step returns where that began.
func (m *phraseMatcher) step(t *text.Token) (from int, found bool) {
	if t.Kind == text.Pair || t.Kind == text.Joined {
		return 0, false
	}
	if len(m.open) > 0 && t.Kind != text.Part { // a compound follows its parts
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
