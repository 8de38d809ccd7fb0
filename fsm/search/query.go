package search

import (
	"maps"
	"math"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// A text is refused if it exceeds both limits.
	maxTextBytes = 4 << 10
	maxWords     = 4096

	maxFields = 64
	// maxTyped is the number of words of a text whose order counts: the bits of a positions.
	maxTyped = 32
	// maxRead is the number of matches that can get a bonus: those with the highest scores if they
	// got as much as the index allows.
	maxRead = 1000
	// minJoinedPrefix is the length from which an unfinished word is joined with the one before it.
	minJoinedPrefix = 3
)

// Options says how to search for a text.
type Options struct {
	Language string             // may be empty
	Weights  map[string]float64 // the paths of the fields to search; nil = all strings
	Prefix   bool               // the last word may be unfinished
	All      bool               // every word must match
	Plain    bool               // quotes, minus signs and stars are ordinary punctuation
}

// Query is a parsed text, with the fields and the language in which to search. It is immutable.
type Query struct {
	language *language // nil = none
	fields   []field   // by path
	words    []word
	phrases  []phrase
	typed    []typedWord // the first words of the text in their order, without exclusions
	cut      bool        // the text has more words than typed
	ranks    bool
	all      bool
	maxRead  int // differs from the constant in tests
}

type field struct {
	path   string
	weight float64
	scale  float64 // its weight over the highest one
}

// word is a distinct word of a query.
type word struct {
	pattern
	count     int       // how often it counts towards a score
	loose     bool      // it occurs outside of phrases and exclusions
	positions positions // where it counts
	// unfinished is set for the last word under Options.Prefix. Only this word can be completed
	// despite a typo, because that takes a pass over the vocabulary.
	unfinished bool
}

// positions is a set of indexes of Query.typed.
type positions uint32

// typedWord is a word at its position in the text.
type typedWord struct {
	pattern
	word int      // its index in Query.words; -1 = it is a stop word
	join *pattern // it and the next word typed as one; nil = they are no compound
}

// pattern is how a word was typed.
type pattern struct {
	term    string // see text.Token
	folded  string // the term without its spelling
	prefix  bool   // it may be unfinished
	literal bool   // it is in quotes, and so has no variants
}

// Ranks reports whether the query has a word by which to rank. If not, all matches score 0.
func (q *Query) Ranks() bool { return q.ranks }

// Parse returns the query for a text. The error is a *fault.Error.
//
// Any word of the text may match. A "phrase" must occur, a -word or -"phrase" must not, and wor*
// also stands for the words that begin so. Everything else, such as a quote without its partner,
// separates words. With Options.Plain, the text has no such operators.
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
	if !p.query.ranks { // "to be or not to be"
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
