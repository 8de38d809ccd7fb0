package search

import (
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/text"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// A text is refused if it exceeds both limits.
	maxTextBytes = 4 << 10
	maxWords     = 4096

	maxFields = 64
)

// Query is a parsed text, with the fields and the language in which to search. It is immutable.
type Query struct {
	language *language // nil = none
	fields   []field   // by path
	words    []word
	phrases  []phrase
	ranks    bool
}

type field struct {
	path   string
	weight float64
}

// word is a distinct word of a query.
type word struct {
	pattern
	count int  // how often it counts towards a score
	loose bool // it occurs outside of phrases and exclusions
}

// pattern is how a word was typed.
type pattern struct {
	term    string // see text.Token
	prefix  bool   // a star follows it
	literal bool   // it is in quotes, and so has no variants
}

// Ranks reports whether the query has a word by which to rank. If not, all matches score 0.
func (q *Query) Ranks() bool { return q.ranks }

// Parse returns the query for a text. languageName may be empty. weights has the paths of the
// fields to search; nil = all strings. The error is a *fault.Error.
//
// Any word of the text may match. A "phrase" must occur, a -word or -"phrase" must not, and wor*
// stands for the words that begin so. Everything else, such as a quote without its partner,
// separates words.
func Parse(input, languageName string, weights map[string]float64) (*Query, error) {
	p := parser{query: &Query{}, index: map[pattern]int{}}
	var err error
	if p.query.language, err = languageNamed(languageName); err != nil {
		return nil, err
	}
	if p.query.fields, err = parseFields(weights); err != nil {
		return nil, err
	}
	for rest := input; rest != ""; {
		rest = p.parse(rest)
		if len(input) > maxTextBytes && len(p.query.words)+p.phraseWords > maxWords {
			return nil, invalid("text is too long: beyond %d bytes it may have %d different words",
				maxTextBytes, maxWords)
		}
	}
	if !p.query.ranks { // "to be or not to be"
		for _, stop := range p.stopWords {
			p.addLoose(stop)
		}
	}
	return p.query, nil
}

func parseFields(weights map[string]float64) ([]field, error) {
	if weights == nil {
		return []field{{filter.WholeDocument, 1}}, nil
	}
	if len(weights) == 0 || len(weights) > maxFields {
		return nil, invalid("in must name 1 to %d fields, not %d", maxFields, len(weights))
	}
	var fields []field
	for _, path := range slices.Sorted(maps.Keys(weights)) {
		if err := filter.CheckPath("in", path); err != nil {
			return nil, err
		}
		if weight := weights[path]; !(weight > 0) || math.IsInf(weight, 0) {
			return nil, invalid("in has the weight %v for %.60q; a weight must be above 0", weight, path)
		}
		fields = append(fields, field{path, weights[path]})
	}
	return fields, nil
}

func invalid(format string, args ...any) error {
	return fault.New(fault.InvalidArgument, format, args...)
}

type parser struct {
	query       *Query
	splitter    text.Splitter
	index       map[pattern]int // in query.words
	stopWords   []pattern
	phraseWords int
}

// quotes are the double quotes that keyboards produce.
const quotes = `"“”„«»`

func isQuote(r rune) bool { return strings.ContainsRune(quotes, r) }

// parse consumes the text up to the next space, or to the end of a phrase that begins before it.
func (p *parser) parse(input string) (rest string) {
	input = strings.TrimLeftFunc(input, unicode.IsSpace)
	rest, excluded := strings.CutPrefix(input, "-")
	if first, _ := utf8.DecodeRuneInString(rest); !isQuote(first) && !unicode.In(first, unicode.L, unicode.N) {
		rest, excluded = input, false // a dash, or --flag
	}
	for {
		var bare, quoted string
		bare, quoted, rest = cutPart(rest)
		if excluded && bare != "" {
			p.addPhrase(bare, false, true)
			excluded = false
		} else {
			p.addWords(bare)
		}
		p.addPhrase(quoted, true, excluded)
		if next, _ := utf8.DecodeRuneInString(rest); rest == "" || unicode.IsSpace(next) {
			return rest
		}
		excluded = false
	}
}

// cutPart returns the text before the next space or phrase, that phrase, and what follows. A quote
// after a digit means inches, and begins no phrase.
func cutPart(input string) (bare, quoted, rest string) {
	previous := rune(0)
	for i, r := range input {
		if unicode.IsSpace(r) {
			return input[:i], "", input[i:]
		}
		if isQuote(r) && !unicode.IsDigit(previous) {
			inside := input[i+utf8.RuneLen(r):]
			if end := strings.IndexFunc(inside, isQuote); end >= 0 {
				_, size := utf8.DecodeRuneInString(inside[end:])
				return input[:i], inside[:end], inside[end+size:]
			}
		}
		previous = r
	}
	return input, "", ""
}

// patterns returns the patterns of those tokens of a text that keep selects.
func (p *parser) patterns(input string, literal bool, keep func(*text.Token) bool) (all []pattern) {
	for part := range strings.SplitAfterSeq(input, "*") {
		before := len(all)
		p.splitter.Split(part, func(t *text.Token) {
			if keep(t) {
				all = append(all, pattern{term: strings.Clone(t.Term), literal: literal})
			}
		})
		stem, starred := strings.CutSuffix(part, "*")
		last, _ := utf8.DecodeLastRuneInString(stem)
		if starred && len(all) > before && unicode.In(last, unicode.L, unicode.M, unicode.N) {
			all[len(all)-1].prefix = true
		}
	}
	return all
}

func (p *parser) addWords(input string) {
	for _, w := range p.patterns(input, false, (*text.Token).InQuery) {
		if !w.prefix && p.query.language.isStopWord(w.term) {
			p.stopWords = append(p.stopWords, w)
		} else {
			p.addLoose(w)
		}
	}
}

func (p *parser) addLoose(w pattern) {
	i := p.add(w, 1)
	p.query.words[i].loose = true
}

// addPhrase adds words that must, or must not, occur in sequence. An exclusion without quotes is
// literal only if it has several words, such as -e-mail.
func (p *parser) addPhrase(input string, quoted, excluded bool) {
	ph := phrase{excluded: excluded}
	ph.sequence = p.patterns(input, true, func(t *text.Token) bool {
		return t.Kind == text.Whole || t.Kind == text.Cluster
	})
	count := 1
	if excluded {
		count = 0
	}
	for _, w := range p.patterns(input, quoted || len(ph.sequence) > 1, (*text.Token).InQuery) {
		ph.words = append(ph.words, p.add(w, count))
	}
	if len(ph.words) > 0 {
		p.query.phrases = append(p.query.phrases, ph)
		p.phraseWords += len(ph.sequence)
	}
}

// add counts a word, and returns its index.
func (p *parser) add(w pattern, count int) int {
	q := p.query
	i, known := p.index[w]
	if !known {
		i, p.index[w], q.words = len(q.words), len(q.words), append(q.words, word{pattern: w})
	}
	q.words[i].count += count
	q.ranks = q.ranks || count > 0
	return i
}
