package search

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// parser builds a Query from a text.
type parser struct {
	query       *Query
	splitter    text.Splitter
	index       map[pattern]int // in query.words
	stopWords   []word          // each one once, with its count
	stopIndex   map[pattern]int // in stopWords
	phraseWords int
	prefix      bool // Options.Prefix
	limited     bool // The text is so long that maxWords applies.
}

// tooLong reports whether the text will be refused. The parser then collects no more words.
func (p *parser) tooLong() bool { return p.limited && len(p.query.words)+p.phraseWords > maxWords }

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

// parsePlain consumes a text without operators up to and including the next space or star.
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

// patterns calls visit with the patterns of those tokens of a text that keep selects, until the text is too long.
func (p *parser) patterns(input string, literal bool, keep func(*text.Token) bool, visit func(pattern)) {
	for part := range strings.SplitAfterSeq(input, "*") {
		if part == "" || part == "*" || p.tooLong() {
			continue
		}
		var held pattern // A pattern is held back until it is known whether the star follows it.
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
			held.prefix = starred && unicode.In(last, unicode.L, unicode.M, unicode.N)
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

// addPhrase adds words that must, or must not, occur in sequence. An exclusion without quotes is
// literal only if it has several words, such as -e-mail.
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

func (p *parser) addTyped(w pattern) {
	if q := p.query; len(q.typed) < maxTyped {
		q.typed = append(q.typed, typedWord{pattern: w, word: -1})
	} else {
		q.cut = true
	}
}

// linkTyped connects the typed words with those that count, and with their neighbors.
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

// join returns the compound of two words, or nil if they cannot be one.
func join(first, second *pattern) *pattern {
	last, _ := utf8.DecodeLastRuneInString(first.folded)
	next, _ := utf8.DecodeRuneInString(second.folded)
	switch {
	case first.literal || second.literal || text.IsUnspaced(first.term) || text.IsUnspaced(second.term):
		return nil
	case unicode.IsDigit(last) && unicode.IsDigit(next): // 1 2 is not 12
		return nil
	}
	word := first.folded + second.folded
	prefix := second.prefix && utf8.RuneCountInString(second.folded) >= minJoinedPrefix
	return &pattern{term: word, folded: word, prefix: prefix}
}
