package filter

import (
	"iter"
	"unicode/utf8"
	"unsafe"

	"golang.org/x/text/unicode/norm"
)

// words yields the words in all strings of a value, each as a canonical JSON string that
// is valid until the next one. It leaves out the names of members.
//
// A word is a run of letters, marks and digits, folded as classify defines. A compound, such as
// CO₂, yields its parts as well as the whole. In scripts without spaces, each cluster (a letter
// with its marks) is a word, and so is each pair of adjacent clusters. So any part of a sentence
// has only words that the sentence has.
func words(value string) iter.Seq[string] { return splitWords(value, false) }

// queryWords is words for a text to search for. It omits the parts of compounds and of pairs.
func queryWords(value string) iter.Seq[string] { return splitWords(value, true) }

func splitWords(value string, query bool) iter.Seq[string] {
	return func(yield func(word string) bool) {
		p := splitter{yield: yield, query: query, word: make([]byte, 0, 64), quoted: make([]byte, 0, 64)}
		for text := range texts(value) {
			p.split(text)
			if p.stopped {
				return
			}
		}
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

// splitter splits texts into words.
type splitter struct {
	yield   func(word string) bool
	query   bool
	stopped bool

	word     []byte // the current word so far, or the last two clusters
	part     int    // where its last part or cluster begins
	unspaced bool   // it consists of clusters
	quoted   []byte // the word that is yielded
}

func (p *splitter) split(text string) {
	table := characters()
	for _, r := range normalize(text) {
		switch c := table.lookup(r); {
		case c.role == letter || c.role == digit:
			if p.unspaced {
				p.endWord()
			}
			if c.folded < utf8.RuneSelf { // saves a call
				p.word = append(p.word, byte(c.folded))
			} else {
				p.word = appendFolded(p.word, c.folded)
			}
		case c.role == unspaced:
			p.endCluster()
			p.word = utf8.AppendRune(p.word, c.folded)
		case c.role == mark:
			if len(p.word) > 0 {
				p.word = utf8.AppendRune(p.word, c.folded)
			}
		case c.role == diacritic || c.role == ignorable:
		case c.role == partBreak:
			if !p.unspaced {
				p.endPart()
			}
		case r == zeroWidthSpace && p.unspaced: // a query need not have it
		default:
			p.endWord()
		}
	}
	p.endWord()
}

// endPart ends a part of a compound.
func (p *splitter) endPart() {
	if !p.query {
		p.emit(p.word[p.part:])
	}
	p.part = len(p.word)
}

// endCluster is called before each cluster. It keeps the previous one for the next pair.
func (p *splitter) endCluster() {
	if !p.unspaced {
		p.endWord()
		p.unspaced = true
		return
	}
	if p.part > 0 {
		p.emit(p.word)
	}
	p.word, p.part = append(p.word[:0], p.word[p.part:]...), 0
	p.endPart()
}

func (p *splitter) endWord() {
	if p.part > 0 {
		p.endPart()
	}
	p.emit(p.word)
	p.word, p.part, p.unspaced = p.word[:0], 0, false
}

func (p *splitter) emit(word []byte) {
	if len(word) > 0 && !p.stopped {
		p.quoted = append(append(append(p.quoted[:0], '"'), word...), '"')
		p.stopped = !p.yield(unsafe.String(&p.quoted[0], len(p.quoted)))
	}
}

// normalize returns the NFKC form of a text. It first handles what that form would hide: ™ would
// become letters, and a superscript part of the word before it. It marks the ends of the parts of
// a compound with zeroWidthNonJoiner.
func normalize(text string) string {
	if isASCII(text) {
		return text
	}
	var (
		out      = make([]byte, 0, len(text))
		table    = characters()
		previous = separator // the role of base
		base     rune        // the last character that is no mark
	)
	for _, r := range text {
		role := table.lookup(r).role
		switch {
		case role == ignorable, role == partBreak && !isArabic(base): // only Persian and Urdu join words by it
			continue
		case role == mark || role == diacritic:
			out = utf8.AppendRune(out, r)
			continue
		case role == separator && r != zeroWidthSpace:
			r = ' '
		case role == digit && previous == smallDigit, role == smallDigit && previous == digit: // 10² is not 102
			out = append(out, ' ')
		case role.isSmall() != previous.isSmall():
			out = utf8.AppendRune(out, zeroWidthNonJoiner)
		}
		out = utf8.AppendRune(out, r)
		previous, base = role, r
	}
	return norm.NFKC.String(unsafe.String(unsafe.SliceData(out), len(out)))
}

func isASCII(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}
