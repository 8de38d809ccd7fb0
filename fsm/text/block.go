package text

import (
	"encoding/binary"
	"iter"
	"math/bits"
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"unsafe"
)

// WindowRows is the number of rows in a window. Rows are divided into windows, and a block lies
// within one.
const WindowRows = 4096

// Set is a set of the rows in a window: row r is bit r%64 of word r/64.
type Set [WindowRows / 64]uint64

// Posting is a row of a window, and either up to maxFrequency occurrences of a term in its long
// strings, or one occurrence in a short string. So a row may have several postings for a term.
type Posting uint16

const (
	// MaxShortBytes is the length up to which a string is short, as titles and names are.
	MaxShortBytes = 256
	// MaxShortWords is the highest result of Posting.ShortWords.
	MaxShortWords = 8

	maxFrequency = 8
	// postingKinds is the number of different postings for a row.
	postingKinds = maxFrequency + MaxShortWords
)

// Row returns the row within its window.
func (p Posting) Row() uint32 { return uint32(p) / postingKinds }

// Frequency returns the number of occurrences.
func (p Posting) Frequency() uint32 {
	if p.ShortWords() > 0 {
		return 1
	}
	return uint32(p)%postingKinds + 1
}

// ShortWords returns how many tokens of the short string are InQuery, up to MaxShortWords. It is 0
// for long strings.
func (p Posting) ShortWords() int { return max(0, int(p%postingKinds)+1-maxFrequency) }

const (
	// denseRows is the number of postings from which a term also has a Set, which is no larger.
	denseRows = len(Set{}) * 8 / 2
	// sampleTerms is the distance of the terms in Block.samples.
	sampleTerms = 8
)

// Block is the inverted index of consecutive rows. It is immutable except for Tag, and has few
// pointers.
type Block struct {
	First, End uint32 // it covers the rows from First to below End
	Partial    bool   // it has only some of their terms
	// Tag is for the owner of something that is derived from blocks, to mark those that it includes.
	Tag atomic.Value

	text     string      // all terms, in order
	starts   []start     // of each term, and of the end
	samples  []uint64    // abbreviations of every sampleTerms-th term, which save cache misses
	words    bloomFilter // of the terms, without their spellings
	postings []Posting   // of all terms, by row
	dense    []uint32    // the numbers of the dense terms
	sets     []Set       // of each of those
	lengths  []uint32    // of each row, in positions
	joined   bool        // it has the term of a Joined token

	length, nonEmpty uint64 // the sum of lengths, and how many are not 0
	cost             int    // Builder.size when it was complete
}

// start is where a term begins in Block.text and Block.postings.
type start struct{ text, postings uint32 }

// Terms returns the number of terms. They are numbered in byte order.
func (b *Block) Terms() int { return len(b.starts) - 1 }

// Term returns a term.
func (b *Block) Term(i int) string { return b.text[b.starts[i].text:b.starts[i+1].text] }

// Postings returns the postings of a term, by row.
func (b *Block) Postings(i int) []Posting {
	return b.postings[b.starts[i].postings:b.starts[i+1].postings]
}

// Length returns the length of the text of a row in the window.
func (b *Block) Length(row uint32) uint32 { return b.lengths[row-b.First%WindowRows] }

// Total returns the sum of the lengths of some rows, and how many of them have a word. rows is the
// beginning of a Set.
func (b *Block) Total(rows []uint64) (length, nonEmpty uint64) {
	var present int
	for _, word := range rows {
		present += bits.OnesCount64(word)
	}
	flip := uint64(0) // visit the rows that are absent, if they are fewer
	if present > len(b.lengths)/2 {
		flip = ^flip
	}
	first := b.First % WindowRows
	for i := int(first / 64); i*64 < int(first)+len(b.lengths); i++ {
		word := flip
		if i < len(rows) {
			word ^= rows[i]
		}
		for ; word != 0; word &= word - 1 {
			if at := uint32(i*64+bits.TrailingZeros64(word)) - first; at < uint32(len(b.lengths)) && b.lengths[at] > 0 {
				length, nonEmpty = length+uint64(b.lengths[at]), nonEmpty+1
			}
		}
	}
	if flip != 0 {
		return b.length - length, b.nonEmpty - nonEmpty
	}
	return length, nonEmpty
}

// Search returns the number of the first term that is not lower than term.
func (b *Block) Search(term string) int {
	key := abbreviate(term)
	low, _ := slices.BinarySearch(b.samples, key)
	high := low
	for high < len(b.samples) && b.samples[high] == key {
		high = 2*high - low + 1
	}
	low, high = max(low-1, 0)*sampleTerms, min(high*sampleTerms, b.Terms())
	return low + sort.Search(high-low, func(i int) bool { return b.Term(low+i) >= term })
}

// Find returns the number of a term, if the block has it.
func (b *Block) Find(term string) (i int, found bool) {
	if word, _ := SplitTerm(term); !b.words.mayContain(word) {
		return 0, false
	}
	i = b.Search(term)
	return i, i < b.Terms() && b.Term(i) == term
}

// abbreviate returns the first eight bytes of a term as a number that sorts like them.
func abbreviate(term string) uint64 {
	var first [8]byte
	copy(first[:], term)
	return binary.BigEndian.Uint64(first[:])
}

// Word returns the range of the terms of a word, or of all words that begin with it. An empty range
// may be anywhere, unless isPrefix is set.
func (b *Block) Word(word string, isPrefix bool) (from, to int) {
	if !isPrefix && !b.words.mayContain(word) {
		return 0, 0
	}
	from = b.Search(word)
	for to = from; to < b.Terms(); to++ {
		rest, ok := strings.CutPrefix(b.Term(to), word)
		if !ok || !isPrefix && rest != "" && !strings.HasPrefix(rest, spellingMark) {
			break
		}
	}
	return from, to
}

// Joined is Word for the terms of Joined tokens.
func (b *Block) Joined(word string, isPrefix bool) (from, to int) {
	if !b.joined {
		return 0, 0
	}
	return b.Word(joinMark+word, isPrefix)
}

// AddTo adds the rows that have one of a range of terms to dst.
func (b *Block) AddTo(dst *Set, from, to int) {
	for i := from; i < to; i++ {
		postings := b.Postings(i)
		if len(postings) < denseRows {
			dst.add(postings)
			continue
		}
		at, _ := slices.BinarySearch(b.dense, uint32(i))
		for j, word := range &b.sets[at] {
			dst[j] |= word
		}
	}
}

func (s *Set) add(postings []Posting) {
	for _, p := range postings {
		s[p.Row()/64] |= 1 << (p.Row() % 64)
	}
}

// Rows yields the rows that have a term, in order. They count from the first row of the index.
func (b *Block) Rows(i int) iter.Seq[uint32] {
	return func(yield func(row uint32) bool) {
		for _, p := range b.Postings(i) {
			if !yield(b.First - b.First%WindowRows + p.Row()) {
				return
			}
		}
	}
}

// Bytes returns about how much memory the block takes.
func (b *Block) Bytes() int64 {
	const setBytes = len(Set{})*8 + 4
	return int64(int(unsafe.Sizeof(*b)) + len(b.text) + 8*cap(b.starts) + 8*cap(b.samples) + 8*cap(b.words) +
		2*cap(b.postings) + setBytes*len(b.sets) + 4*cap(b.lengths))
}
