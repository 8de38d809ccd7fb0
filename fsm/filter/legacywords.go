package filter

import (
	"iter"
	"sync"
	"unicode"
	"unsafe"

	"golang.org/x/text/unicode/norm"
)

// legacyWords is words as record format 5 defines it. It decides the deletes of that format
// and must not change, mistakes included.
func legacyWords(value string) iter.Seq[string] {
	return func(yield func(word string) bool) {
		p := legacySplitter{yield: yield, word: append(make([]byte, 0, 64), '"')}
		for text := range texts(value) {
			p.split(text)
			if p.stopped {
				return
			}
		}
	}
}

type legacySplitter struct {
	yield   func(word string) bool
	word    []byte // a quote and the current word so far
	stopped bool
}

func (p *legacySplitter) split(text string) {
	previous := legacySeparator // if it is of a script without spaces
	table := legacyTable()
	for _, r := range norm.NFKC.String(text) {
		if int(r) < len(table) {
			r = table[r]
		} else {
			r = legacyFold(r)
		}
		switch {
		case r == legacyAccent:
			continue
		case r == legacySeparator:
			p.end()
		case isLegacyUnspaced(r):
			p.end()
			if previous != legacySeparator {
				p.word = appendFolded(appendFolded(p.word, previous), r)
				p.end()
			}
			p.word = appendFolded(p.word, r)
			p.end()
			previous = r
			continue
		default:
			p.word = appendFolded(p.word, r)
		}
		previous = legacySeparator
	}
	p.end()
}

// end yields the current word, if there is one.
func (p *legacySplitter) end() {
	if len(p.word) > 1 && !p.stopped {
		p.word = append(p.word, '"')
		p.stopped = !p.yield(unsafe.String(&p.word[0], len(p.word)))
	}
	p.word = p.word[:1]
}

func isLegacyUnspaced(r rune) bool {
	return r >= 0x0E00 && (r < 0x0F00 || r >= 0x1000 && r < 0x10A0 || r >= 0x1780 && r < 0x1800 ||
		r >= 0x3005 && r < 0xA000 || r >= 0x20000)
}

// What legacyFold returns for other characters than letters and digits.
const (
	legacySeparator rune = -1
	legacyAccent    rune = -2
)

// legacyTable caches legacyFold for the Basic Multilingual Plane.
var legacyTable = sync.OnceValue(func() []rune {
	all := make([]rune, 1<<16)
	for r := range all {
		all[r] = legacyFold(rune(r))
	}
	return all
})

// legacyFold returns a letter or digit in lower case and without accents, which it takes to be
// all marks above this combining class.
func legacyFold(r rune) rune {
	const lastLetterMark = 9
	form := norm.NFKD.PropertiesString(string(r))
	switch {
	case !unicode.Is(assigned(), r):
		return legacySeparator
	case form.CCC() > lastLetterMark || unicode.Is(unicode.Cf, r):
		return legacyAccent
	case !unicode.In(r, unicode.L, unicode.M, unicode.Nd):
		return legacySeparator
	}
	base, decomposition := r, string(form.Decomposition())
	for i, part := range decomposition {
		if i == 0 {
			base = part
		} else if norm.NFKD.PropertiesString(decomposition[i:]).CCC() <= lastLetterMark {
			base = r
			break
		}
	}
	return unicode.ToLower(unicode.ToUpper(base))
}
