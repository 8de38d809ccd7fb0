package filter

import (
	"iter"
	"slices"
	"sort"
	"strings"
	"unsafe"
)

// blockRows is how many rows a block covers, a multiple of 64.
const blockRows = 4096

// block is the packed postings of the words or terms in blockRows rows. It has few
// pointers, because there are many words, and is smaller than the text.
type block struct {
	text   string   // all words, in order
	ends   []int    // end of each word in text
	rows   []uint16 // of all words, from the first row of the block on
	bounds []int    // end of each word's rows
}

// newBlock returns a block with the rows of some words, which it sorts.
func newBlock(words []posting) *block {
	slices.SortFunc(words, func(a, b posting) int { return strings.Compare(a.value, b.value) })
	var (
		b    = &block{ends: make([]int, len(words)), bounds: make([]int, len(words))}
		text strings.Builder
	)
	for i := range words {
		text.WriteString(words[i].value)
		for row := range words[i].all {
			b.rows = append(b.rows, uint16(row))
		}
		b.ends[i], b.bounds[i] = text.Len(), len(b.rows)
	}
	b.text, b.rows = strings.Clone(text.String()), slices.Clone(b.rows)
	return b
}

// addTo sets the rows below n that have a word, or one that begins with it, in dst, which
// is sized for n.
func (b *block) addTo(dst Bitmap, word string, n uint32) {
	for i := b.search(word); i < len(b.ends) && strings.HasPrefix(b.word(i), word); i++ {
		for row := range b.rowsOf(i) {
			if row >= n {
				break
			}
			dst.set(row)
		}
	}
}

// search returns the index of the first word that is not lower than word.
func (b *block) search(word string) int {
	return sort.Search(len(b.ends), func(i int) bool { return b.word(i) >= word })
}

// rowsOf yields the rows that have a word, in ascending order.
func (b *block) rowsOf(i int) iter.Seq[uint32] {
	return func(yield func(row uint32) bool) {
		for _, row := range b.rows[startOf(b.bounds, i):b.bounds[i]] {
			if !yield(uint32(row)) {
				return
			}
		}
	}
}

func (b *block) word(i int) string { return b.text[startOf(b.ends, i):b.ends[i]] }

// startOf returns the start of part i, given the ends of all parts.
func startOf(ends []int, i int) int {
	if i == 0 {
		return 0
	}
	return ends[i-1]
}

func (b *block) bytes() int64 {
	return int64(unsafe.Sizeof(*b)) + int64(len(b.text)+cap(b.ends)*8+cap(b.rows)*2+cap(b.bounds)*8)
}
