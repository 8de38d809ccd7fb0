package search

import (
	"maps"
	"math"
	"slices"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// A query text is refused only if it exceeds both maxTextBytes and maxWords.
	maxTextBytes = 4 << 10
	maxWords     = 4096

	maxFields = 64
	// maxTyped is the number of leading query words whose order affects the score. A set of word
	// positions is stored in a uint32, with one bit for each of these words.
	maxTyped = 32
	// maxRead is the maximum number of matching documents that are read to compute a word order bonus. If
	// there are more, the search reads the documents for which the base score plus an upper bound on the
	// bonus is highest.
	maxRead = 1000
	// minJoinedPrefix applies when the last query word is unfinished. Once that word has this many
	// characters, it is also joined to the preceding word and matched as a prefix, so that "note boo" finds
	// "notebook".
	minJoinedPrefix = 3
)

// Options says how to search for a text.
type Options struct {
	// Language selects the stemmer and the stop words. If it is empty or "none", neither is used.
	Language string
	// Weights maps the path of each field to search to its weight. Nil means that all strings are searched.
	Weights map[string]float64
	// Prefix treats the last word as possibly unfinished.
	Prefix bool
	// All requires every word to match.
	All bool
	// Plain treats quotes, minus signs and stars as ordinary punctuation.
	Plain bool
}

// Query is a parsed search text, with the fields and the language in which to search. It is immutable.
type Query struct {
	language *language // nil if no language was given
	fields   []field   // the fields to search, sorted by path
	words    []word
	phrases  []phrase
	// typed holds the first maxTyped words of the text in order, omitting excluded words.
	typed []typedWord
	// cut is true if Query.typed is incomplete, because the text has more than maxTyped words.
	cut   bool
	ranks bool
	all   bool
	// maxRead equals the constant maxRead, except in tests.
	maxRead int
}

type field struct {
	path   string
	weight float64
	scale  float64 // weight divided by the highest weight of any field
}

// word is a distinct word of a query.
type word struct {
	pattern
	// count is how many times the word counts toward the score. The word is called scored if count is
	// positive.
	count int
	// loose is set if the word occurs outside of phrases and exclusions.
	loose bool
	// positions holds the indexes in Query.typed at which a scored word occurs.
	positions positions
	// unfinished is set for the last query word if Options.Prefix is set. Only this word is matched as a
	// prefix that might also contain a typo, because finding such matches takes a pass over all words of
	// the collection.
	unfinished bool
}

// positions is a set of indexes of Query.typed.
type positions uint32

// typedWord is a word at its position in the text.
type typedWord struct {
	pattern
	// word is the word's index in Query.words, or -1 for an ignored stop word.
	word int
	// join is this word and the next written as one word, or nil if they cannot form a compound.
	join *pattern
}

// pattern is a query word together with the way in which it is matched.
type pattern struct {
	term    string // the word in the form of text.Token.Term
	folded  string // the word in lower case and without accents
	prefix  bool   // whether the word also matches as a prefix
	literal bool   // whether the word is part of a phrase, where inflections and typos do not match
}

// Ranks reports whether the query has a word by which to rank. If not, all matches score 0.
func (q *Query) Ranks() bool { return q.ranks }

// Overhead estimates the memory that q takes besides the copies of its words.
func (q *Query) Overhead() int {
	n := cap(q.words)*int(unsafe.Sizeof(word{})) + cap(q.phrases)*int(unsafe.Sizeof(phrase{}))
	for i := range q.phrases {
		n += cap(q.phrases[i].sequence) * int(unsafe.Sizeof(pattern{}))
	}
	return n
}

// Paths returns the paths whose word indexes Run uses for q.
func (q *Query) Paths() []string {
	if len(q.words) == 0 {
		return nil
	}
	paths := make([]string, len(q.fields))
	for i := range paths {
		paths[i] = q.fields[i].path
	}
	return paths
}

// Shape describes q without its words. It passes the paths of the searched fields to visit, and returns the numbers of
// words, of words that match as a prefix, and of phrases.
func (q *Query) Shape(visit func(path string)) (words, prefixes, phrases int) {
	for i := range q.fields {
		visit(q.fields[i].path)
	}
	for i := range q.words {
		if q.words[i].prefix {
			prefixes++
		}
	}
	return len(q.words), prefixes, len(q.phrases)
}

// Parse parses the search text input. The error is a *fault.Error.
//
// By default, a row matches if it contains any word of the text. A "phrase" must occur, a -word or
// -"phrase" must not occur, and wor* matches all words that begin with "wor". All other punctuation,
// including an unmatched quote, separates words. Options.Plain disables these operators.
func Parse(input string, options Options) (*Query, error) {
	p := parser{
		query: &Query{all: options.All, maxRead: maxRead}, index: map[pattern]int{}, stopIndex: map[pattern]int{},
		prefix: options.Prefix, limited: len(input) > maxTextBytes,
	}
	var err error
	if p.query.language, err = languageNamed(options.Language); err != nil {
		return nil, err
	}
	if p.query.fields, err = parseFields(options.Weights); err != nil {
		return nil, err
	}
	parse := p.parse
	if options.Plain {
		parse = p.parsePlain
	}
	for rest := input; rest != ""; {
		rest = parse(rest)
		if p.tooLong() {
			return nil, invalid("text is too long: beyond %d bytes it may have %d different words",
				maxTextBytes, maxWords)
		}
	}
	// Stop words are scored if the text has no other words to rank by, as in "to be or not to be".
	if !p.query.ranks {
		for _, stop := range p.stopWords {
			p.addLoose(stop.pattern, stop.count)
		}
	}
	p.linkTyped()
	return p.query, nil
}

func parseFields(weights map[string]float64) ([]field, error) {
	if weights == nil {
		return []field{{filter.WholeDocument, 1, 1}}, nil
	}
	if len(weights) == 0 || len(weights) > maxFields {
		return nil, invalid("in must name 1 to %d fields, not %d", maxFields, len(weights))
	}
	var fields []field
	highest := slices.Max(slices.Collect(maps.Values(weights)))
	for _, path := range slices.Sorted(maps.Keys(weights)) {
		if err := filter.CheckPath("in", path); err != nil {
			return nil, err
		}
		if weight := weights[path]; !(weight > 0) || math.IsInf(weight, 0) {
			return nil, invalid("in has the weight %v for %.60q; a weight must be above 0", weight, path)
		}
		fields = append(fields, field{filter.Spread(path), weights[path], weights[path] / highest})
	}
	return fields, nil
}

func invalid(format string, args ...any) error {
	return fault.New(fault.InvalidArgument, format, args...)
}
