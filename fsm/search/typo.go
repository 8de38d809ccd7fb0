package search

import (
	"math/bits"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// The numbers of letters from which a word may have one typo, and two.
const (
	oneTypoLetters  = 5
	twoTyposLetters = 9
)

// letters summarizes a word, so that most words are ruled out without computing a distance.
type letters struct {
	set   uint32 // a bit for each letter, modulo 32
	count int32
}

func lettersOf(term string) (l letters) {
	word, _ := text.SplitTerm(term)
	for _, r := range word {
		l.set |= 1 << (r % 32)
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

// near reports whether two words may be within some typos. Each adds and removes a letter at most.
func (l letters) near(o letters, typos int) bool {
	return bits.OnesCount32(l.set^o.set) <= 2*typos && int(max(l.count-o.count, o.count-l.count)) <= typos
}

// Distance returns the optimal string alignment distance of two words: how many letters must be
// inserted, deleted, replaced, or swapped with their neighbours.
func Distance(a, b string) int {
	x, y := []rune(a), []rune(b)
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
