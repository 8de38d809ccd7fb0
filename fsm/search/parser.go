package search

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/text"
	"github.com/kissvdb/kissvdb/internal/chars"
)

// parser builds a Query from a text.
type parser struct {
	query       *Query
	splitter    text.Splitter
	index       map[pattern]int // the index of each word in query.words
	stopWords   []word          // the distinct stop words, with their counts
	stopIndex   map[pattern]int // the index of each word in stopWords
	phraseWords int
	prefix      bool // the value of Options.Prefix
	limited     bool // whether the text is long enough for maxWords to apply
}

// tooLong reports whether the text will be refused. The parser then collects no more words.
func (p *parser) tooLong() bool { return p.limited && len(p.query.words)+p.phraseWords > maxWords }

// quotes are the double quotes that keyboards produce.
const quotes = `"“”„«»`

func isQuote(r rune) bool { return strings.ContainsRune(quotes, r) }

// parse consumes input up to the next space that is not inside a quoted phrase, and returns the rest.
func (p *parser) parse(input string) (rest string) {
	input = strings.TrimLeftFunc(input, unicode.IsSpace)
	rest, excluded := strings.CutPrefix(input, "-")
	if first, _ := utf8.DecodeRuneInString(rest); !isQuote(first) && !chars.In(first, unicode.L, unicode.N) {
		// A minus sign excludes only a word or phrase that follows it directly, so "-" and "--flag" exclude
		// nothing.
		rest, excluded = input, false
	}
	for {
		var bare, quoted string
		bare, quoted, rest = cutPart(rest)
		switch {
		case excluded && bare != "":
			p.addPhrase(bare, false, true)
			excluded = false
		case p.prefix && strings.HasSuffix(input, bare) && quoted == "" && rest == "":
			p.addUnfinished(bare)
		default:
			p.addWords(bare)
		}
		p.addPhrase(quoted, true, excluded)
		if next, _ := utf8.DecodeRuneInString(rest); rest == "" || unicode.IsSpace(next) || p.tooLong() {
			return rest
		}
		excluded = false
	}
}

// parsePlain is like parse, but recognizes no operators. It consumes input up to and including the next
// space or star.
func (p *parser) parsePlain(input string) (rest string) {
	for i, r := range input {
		if r == '*' || unicode.IsSpace(r) {
			p.addWords(input[:i])
			return input[i+utf8.RuneLen(r):]
		}
	}
	if p.prefix {
		p.addUnfinished(input)
	} else {
		p.addWords(input)
	}
	return ""
}

// cutPart splits input at the next space or quoted phrase. It returns the text before that point, the
// contents of the phrase if there is one, and the rest. A quotation mark after a digit, as in 27", is taken
// as the symbol for inches and does not begin a phrase.
func cutPart(input string) (bare, quoted, rest string) {
	previous := rune(0)
	for i, r := range input {
		if unicode.IsSpace(r) {
			return input[:i], "", input[i:]
		}
		if isQuote(r) && !chars.In(previous, unicode.Nd) {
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

// patterns splits input into tokens and calls visit with a pattern for each token that keep accepts. It
// stops once the query has too many words.
func (p *parser) patterns(input string, literal bool, keep func(*text.Token) bool, visit func(pattern)) {
	for part := range strings.SplitAfterSeq(input, "*") {
		if part == "" || part == "*" || p.tooLong() {
			continue
		}
		// Each pattern is visited one token late, because the last pattern becomes a prefix search if a
		// star follows it.
		var held pattern
		p.splitter.Split(part, func(t *text.Token) {
			if !keep(t) || p.tooLong() {
				return
			}
			if held.term != "" {
				visit(held)
			}
			term := strings.Clone(t.Term)
			held = pattern{term: term, folded: term[:len(t.Word)], literal: literal}
		})
		if held.term != "" {
			stem, starred := strings.CutSuffix(part, "*")
			last, _ := utf8.DecodeLastRuneInString(stem)
			held.prefix = starred && chars.In(last, unicode.L, unicode.M, unicode.N)
			visit(held)
		}
	}
}

func (p *parser) addWords(input string) { p.patterns(input, false, (*text.Token).InQuery, p.addWord) }

// addUnfinished adds the end of a text whose last word is still being typed.
func (p *parser) addUnfinished(input string) {
	var last pattern
	p.patterns(input+"*", false, (*text.Token).InQuery, func(w pattern) {
		p.addWord(w)
		last = w
	})
	if last.prefix {
		p.query.words[p.index[last]].unfinished = true
	}
}

func (p *parser) addWord(w pattern) {
	p.addTyped(w)
	if !w.prefix && p.query.language.isStopWord(w.term) {
		p.addStopWord(w)
	} else {
		p.addLoose(w, 1)
	}
}

func (p *parser) addStopWord(w pattern) {
	i, known := p.stopIndex[w]
	if !known {
		i, p.stopIndex[w], p.stopWords = len(p.stopWords), len(p.stopWords), append(p.stopWords, word{pattern: w})
	}
	p.stopWords[i].count++
}

func (p *parser) addLoose(w pattern, count int) {
	i := p.add(w, count)
	p.query.words[i].loose = true
}

// addPhrase adds words that must occur in sequence or, if excluded is set, must not. The words of a phrase
// match only as typed. The exception is a single excluded word without quotes, such as -dog, which also
// matches its inflections; -e-mail counts as two words.
func (p *parser) addPhrase(input string, quoted, excluded bool) {
	if input == "" {
		return
	}
	ph := phrase{excluded: excluded}
	inSequence := func(t *text.Token) bool { return t.Kind == text.Whole || t.Kind == text.Cluster }
	p.patterns(input, true, inSequence, func(w pattern) {
		ph.sequence = append(ph.sequence, w)
		p.phraseWords++
	})
	count := 1
	if excluded {
		count = 0
	}
	p.patterns(input, quoted || len(ph.sequence) > 1, (*text.Token).InQuery, func(w pattern) {
		ph.words = append(ph.words, p.add(w, count))
		if !excluded {
			p.addTyped(w)
		}
	})
	if len(ph.words) > 0 {
		p.query.phrases = append(p.query.phrases, ph)
	}
}

// add adds w to the query's words if it is new, increases its count by count, and returns its index in
// Query.words.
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

func (p *parser) addTyped(w pattern) {
	if q := p.query; len(q.typed) < maxTyped {
		q.typed = append(q.typed, typedWord{pattern: w, word: -1})
	} else {
		q.cut = true
	}
}

// linkTyped links each entry of Query.typed to its scored word in Query.words, and computes the compounds
// of adjacent words.
func (p *parser) linkTyped() {
	q := p.query
	for i := range q.typed {
		t := &q.typed[i]
		if word, known := p.index[t.pattern]; known && q.words[word].count > 0 {
			t.word = word
			q.words[word].positions |= 1 << i
		}
		if i > 0 && q.typed[i-1].word >= 0 && t.word >= 0 {
			q.typed[i-1].join = join(&q.typed[i-1].pattern, &t.pattern)
		}
	}
}

// join returns the pattern for first and second written as one word, or nil if they cannot form a compound.
func join(first, second *pattern) *pattern {
	last, _ := utf8.DecodeLastRuneInString(first.folded)
	next, _ := utf8.DecodeRuneInString(second.folded)
	switch {
	case first.literal || second.literal || text.IsUnspaced(first.term) || text.IsUnspaced(second.term):
		return nil
	case unicode.IsDigit(last) && unicode.IsDigit(next): // "1 2" must not match "12".
		return nil
	}
	word := first.folded + second.folded
	prefix := second.prefix && utf8.RuneCountInString(second.folded) >= minJoinedPrefix
	return &pattern{term: word, folded: word, prefix: prefix}
}
