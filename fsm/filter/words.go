package filter

import (
	"iter"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// maxWords is the maximum number of distinct words in a $text. In scripts without spaces, such as Chinese,
// each character adds a word. Such words are allowed beyond this limit, and the excess counts toward
// maxConditions.
const maxWords = 64

// prefixMark at the end of a search word makes it a prefix search.
const prefixMark = "*"

// splitters reuses the buffers of text.Splitter.
var splitters = sync.Pool{New: func() any { return new(text.Splitter) }}

// words calls visit for each word in the strings of value. If query is set, value is a search text, and
// only the words that must be looked up are visited. Each word is valid only during the call.
func (nd *node) words(value string, query bool, visit func(word string)) {
	splitter := splitters.Get().(*text.Splitter)
	defer splitters.Put(splitter)
	for s := range texts(value) {
		if nd.legacy {
			text.SplitLegacy(s, visit)
			continue
		}
		splitter.Split(s, func(t *text.Token) {
			if !query || t.InQuery() {
				visit(t.Word)
			}
		})
	}
}

// texts yields the strings in a value, except the names of members.
func texts(value string) iter.Seq[string] {
	return func(yield func(text string) bool) {
		for s := (scanner{text: value}); s.peek() != 0; {
			if s.peek() != '"' {
				s.at++
			} else if text := s.value(); s.peek() != ':' && !yield(textOf(text)) {
				return
			}
		}
	}
}

// text parses a $text condition on path. If the search text ends with a star, its last word is matched as a
// prefix.
func (p *parser) text(path, value string) (node, error) {
	if kindOf(value) != kindString {
		return node{}, invalid("a text to search for must be a string")
	}
	nd, err := p.condition(opText, path)
	if err != nil {
		return node{}, err
	}
	nd.legacy = p.legacy
	var all []string
	nd.words(value, true, func(word string) { all = append(all, strings.Clone(word)) })
	if len(all) == 0 {
		return node{}, invalid("a text to search for must have a word: letters or digits")
	}
	if strings.HasSuffix(textOf(value), prefixMark) {
		all[len(all)-1] += prefixMark
	}
	slices.Sort(all)
	nd.values = slices.Compact(all)
	if err := p.countWords(nd.values); err != nil || nd.legacy {
		// The child nodes below exist for looking up words in the index. A condition from an old record
		// format gets none: it splits words differently from the index, so it is never evaluated there.
		return nd, err
	}
	for _, word := range nd.values {
		nd.children = append(nd.children, node{op: opWord, path: path, slot: nd.slot, values: []string{word}})
	}
	return nd, nil
}

// countWords returns an error if a text has too many words.
func (p *parser) countWords(all []string) error {
	spaced := 0
	for _, word := range all {
		if p.legacy || !text.IsUnspaced(word) {
			spaced++
		}
	}
	if spaced > maxWords {
		return invalid("a text to search for may have %d different words", maxWords)
	}
	p.conditions += max(0, len(all)-maxWords)
	if p.conditions > maxConditions {
		return invalid("a text to search for is too long: "+
			"a filter may have about %d characters of scripts without spaces", maxConditions)
	}
	return nil
}

// HasText reports whether $text occurs anywhere in the filter.
func (f *Filter) HasText() bool { return f != nil && f.root.hasText() }

func (nd *node) hasText() bool {
	return nd.op == opText || nd.element != nil && nd.element.HasText() ||
		slices.ContainsFunc(nd.children, func(child node) bool { return child.hasText() })
}

// score returns the relevance of value to the search words of an opText, or 0 if any of the words is
// missing. The score rises with the frequency of the words and falls with the length of the text. It
// depends on nothing else, so it is the same on every node and on every page of results.
func (nd *node) score(value string) float64 {
	var (
		counts = append(make([]float64, 0, maxWords), make([]float64, len(nd.values))...)
		prefix = slices.IndexFunc(nd.values, func(word string) bool { return strings.HasSuffix(word, prefixMark) })
		length float64
		score  float64
	)
	nd.words(value, false, func(word string) {
		length++
		if i, found := slices.BinarySearch(nd.values, word); found {
			counts[i]++
		}
		if prefix >= 0 && strings.HasPrefix(word, strings.TrimSuffix(nd.values[prefix], prefixMark)) {
			counts[prefix]++
		}
	})
	for _, n := range counts {
		if n == 0 {
			return 0
		}
		// Some processors fuse the division by a constant and the addition into one instruction, which
		// skips a rounding step. Dividing by 8 needs no rounding, so the score is the same everywhere.
		score += n / (n + math.Sqrt(length)/8)
	}
	return score
}

// relevance returns the sum of a document's scores for the filter's $text conditions, ignoring conditions
// inside $not and $elemMatch.
func (f *Filter) relevance(id, doc string) float64 {
	score := 0.0
	for _, nd := range f.texts {
		score += nd.score(valueAt(id, doc, nd.path))
	}
	return score
}

// appendTexts appends the $text conditions that contribute to Filter.relevance.
func (nd *node) appendTexts(all []*node) []*node {
	switch nd.op {
	case opText:
		return append(all, nd)
	case opAnd, opOr:
		for i := range nd.children {
			all = nd.children[i].appendTexts(all)
		}
	}
	return all
}
