package filter

import (
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// wholeDocument is the path of the document itself. No field can be named so.
const wholeDocument = "$"

// valueAt returns the value at a path of a document, or the document; empty if there is
// none.
func valueAt(doc, path string) string {
	if path == wholeDocument {
		return doc
	}
	return find(doc, path)
}

// maxWords is how many different words a $text may have. In scripts without spaces, where
// each character adds a word, it may have more: they count as conditions.
const maxWords = 64

// ParseText returns the filter {"$text": text}, given a JSON string.
func ParseText(text []byte) (*Filter, error) {
	return Parse(slices.Concat([]byte(`{"$text":`), text, []byte("}")))
}

// text reads the words that must be in the value at path. One without its last quote
// stands for all words that begin with it: the last word, if a star follows.
func (p *parser) text(path, value string) (node, error) {
	if kindOf(value) != kindString {
		return node{}, invalid("a text to search for must be a string")
	}
	nd, err := p.condition(opText, path)
	if err != nil {
		return node{}, err
	}
	split := queryWords
	if nd.legacy = p.legacy; nd.legacy {
		split = legacyWords
	}
	var all []string
	for word := range split(value) {
		all = append(all, strings.Clone(word))
	}
	if len(all) == 0 {
		return node{}, invalid("a text to search for must have a word: letters or digits")
	}
	if last := &all[len(all)-1]; strings.HasSuffix(textOf(value), "*") {
		*last = strings.TrimSuffix(*last, `"`)
	}
	slices.Sort(all)
	nd.values = slices.Compact(all)
	if err := p.countWords(nd.values); err != nil || nd.legacy {
		return nd, err // without children, so that no index can answer it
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
		if first, _ := utf8.DecodeRuneInString(word[1:]); p.legacy || characters().lookup(first).role != unspaced {
			spaced++
		}
	}
	if spaced > maxWords {
		return invalid("a text to search for may have %d different words", maxWords)
	}
	p.conditions += max(0, len(all)-maxWords)
	if p.conditions > maxConditions {
		return invalid("a text to search for is too long: a filter may have about %d characters of scripts without spaces", maxConditions)
	}
	return nil
}

// HasText reports whether $text occurs anywhere in the filter.
func (f *Filter) HasText() bool { return f != nil && f.root.hasText() }

func (nd *node) hasText() bool {
	return nd.op == opText || nd.element != nil && nd.element.HasText() ||
		slices.ContainsFunc(nd.children, func(child node) bool { return child.hasText() })
}

// score returns the relevance of a value to the words of an opText: 0 if one of them does
// not occur. It rises with their frequency and falls with the length of the text. It
// depends on nothing else, so it is the same on every node and on every page.
func (nd *node) score(value string) float64 {
	var (
		counts = append(make([]float64, 0, maxWords), make([]float64, len(nd.values))...)
		prefix = slices.IndexFunc(nd.values, func(word string) bool { return !strings.HasSuffix(word, `"`) })
		length float64
		score  float64
	)
	count := func(word string) bool {
		length++
		if i, found := slices.BinarySearch(nd.values, word); found {
			counts[i]++
		}
		if prefix >= 0 && strings.HasPrefix(word, nd.values[prefix]) {
			counts[prefix]++
		}
		return true
	}
	if nd.legacy {
		legacyWords(value)(count)
	} else {
		words(value)(count)
	}
	for _, n := range counts {
		if n == 0 {
			return 0
		}
		score += n / (n + math.Sqrt(length)/8) // dividing by 8 is exact, so the rounding is the same everywhere
	}
	return score
}

// Score returns the relevance of a document to the texts in the filter, except those
// below $not and $elemMatch.
func (f *Filter) Score(doc string) float64 {
	score := 0.0
	for _, nd := range f.texts {
		score += nd.score(valueAt(doc, nd.path))
	}
	return score
}

// appendTexts appends the conditions that Score uses.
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
