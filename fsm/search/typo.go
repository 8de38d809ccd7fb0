package search

import (
	"math/bits"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// These are the minimum word lengths, in letters, at which one typo and two typos are tolerated.
const (
	oneTypoLetters  = 5
	twoTyposLetters = 9
)

// letters summarizes a word, so that most words are ruled out without computing a distance.
type letters struct {
	// bag has two bits for each code point modulo 32. The bit in the lower half is set if the letter
	// occurs, and the bit in the upper half if it occurs more than once.
	bag   uint64
	count int32
}

func lettersOf(term string) (l letters) {
	word, _ := text.SplitTerm(term)
	for _, r := range word {
		first := uint64(1) << (r % 32)
		l.bag |= first | (l.bag&first)<<32
		l.count++
	}
	return l
}

func (l letters) maxTypos() int {
	switch {
	case l.count >= twoTyposLetters:
		return 2
	case l.count >= oneTypoLetters:
		return 1
	}
	return 0
}

// near is a quick test that returns false only if the two words are more than the given number of typos
// apart. It counts the letters that only one of the words has. A typo adds at most one letter and removes
// at most one, and does not do both if it changes the length.
func (l letters) near(o letters, typos int) bool {
	longer := int(l.count - o.count)
	return bits.OnesCount64(l.bag&^o.bag)+max(-longer, 0) <= typos &&
		bits.OnesCount64(o.bag&^l.bag)+max(longer, 0) <= typos
}

// mayBegin is a quick test that returns false only if no prefix of the word summarized by o is within one
// typo of the word summarized by l.
func (l letters) mayBegin(o letters) bool {
	return bits.OnesCount64(l.bag&^o.bag) <= 1 && o.count >= l.count-1
}

// beginsWithTypo reports whether some prefix of term is at most one typo away from typed.
func beginsWithTypo(term, typed string) bool {
	word, _ := text.SplitTerm(term)
	for typed != "" {
		t, typedRest := cutLetter(typed)
		w, wordRest := cutLetter(word)
		if t != w {
			next, tail := cutLetter(typedRest)
			return strings.HasPrefix(word, typedRest) || // The user typed an extra letter.
				strings.HasPrefix(wordRest, typed) || // The user omitted a letter.
				strings.HasPrefix(wordRest, typedRest) || // The user typed a wrong letter.
				next == w && strings.HasPrefix(wordRest, t+tail) // The user swapped two letters.
		}
		typed, word = typedRest, wordRest
	}
	return true
}

func cutLetter(word string) (first, rest string) {
	_, size := utf8.DecodeRuneInString(word)
	return word[:size], word[size:]
}

// typoIndex finds the words that may be within two typos of a given word. It relies on the pigeonhole
// principle: each typo changes at most one of a word's first, fourth and last bigram. One typo therefore
// leaves the first or the last bigram intact, and two typos leave at least one of the three intact.
type typoIndex map[bigramKey][]typoEntry

// bigramKey identifies the words of a given length that have a given bigram at a given place.
type bigramKey struct {
	first, second rune
	place, length int16
}

// These are the values of bigramKey.place.
const (
	firstBigram  = 0
	fourthBigram = 3
	lastBigram   = -1
)

type typoEntry struct {
	term int    // the index of the term in the lexicon
	bag  uint64 // the term's letters.bag
}

func (x typoIndex) add(number int, term string) {
	word, _ := text.SplitTerm(term)
	r, entry := []rune(word), typoEntry{number, lettersOf(word).bag}
	add := func(place int16, at int) {
		key := bigramKey{r[at], r[at+1], place, int16(len(r))}
		x[key] = append(x[key], entry)
	}
	if len(r) >= oneTypoLetters-1 {
		add(firstBigram, 0)
		add(lastBigram, len(r)-2)
	}
	if len(r) >= twoTyposLetters-2 {
		add(fourthBigram, fourthBigram)
	}
}

// near calls visit for each term that might be a correction of word, given the number of typos that word's
// length allows. word must have at least oneTypoLetters letters. A term can be visited more than once.
func (x typoIndex) near(word string, visit func(number int, l letters)) {
	r, own := []rune(word), lettersOf(word)
	typos := own.maxTypos()
	for length := len(r) - typos; length <= len(r)+typos; length++ {
		probe := func(place int16, at int) {
			for _, e := range x[bigramKey{r[at], r[at+1], place, int16(length)}] {
				if l := (letters{e.bag, int32(length)}); own.near(l, typos) {
					visit(e.term, l)
				}
			}
		}
		probe(firstBigram, 0)
		probe(lastBigram, len(r)-2)
		// A typo earlier in the word may have shifted the fourth bigram by one letter.
		for at := fourthBigram - 1; typos > 1 && at <= fourthBigram+1; at++ {
			probe(fourthBigram, at)
		}
	}
}

// Distance returns the optimal string alignment distance of two words: how many letters must be inserted,
// deleted, replaced, or swapped with their neighbors.
func Distance(a, b string) int {
	x, y := []rune(a), []rune(b)
	for len(x) > 0 && len(y) > 0 && x[0] == y[0] {
		x, y = x[1:], y[1:]
	}
	for len(x) > 0 && len(y) > 0 && x[len(x)-1] == y[len(y)-1] {
		x, y = x[:len(x)-1], y[:len(y)-1]
	}
	width := len(y) + 1
	rows := append(make([]int, 0, 96), make([]int, 3*width)...)
	older, old, row := rows[:width], rows[width:2*width], rows[2*width:]
	for j := range row {
		row[j] = j
	}
	for i := range x {
		older, old, row = old, row, older
		row[0] = i + 1
		for j := range y {
			replaced := old[j]
			if x[i] != y[j] {
				replaced++
			}
			row[j+1] = min(replaced, old[j+1]+1, row[j]+1)
			if i > 0 && j > 0 && x[i] == y[j-1] && x[i-1] == y[j] {
				row[j+1] = min(row[j+1], older[j-1]+1)
			}
		}
	}
	return row[len(y)]
}
