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

// WindowRows is the number of rows in a window. Rows are divided into windows of this fixed size, and a
// Block never crosses a window boundary.
const WindowRows = 4096

// Set is a set of the rows in a window: row r is bit r%64 of word r/64.
type Set [WindowRows / 64]uint64

// Posting records that a term occurs in a row of a window. It represents either one occurrence in a short
// string, or up to maxFrequency occurrences in the row's long strings. A row may therefore have several
// postings for the same term.
type Posting uint16

const (
	// MaxShortBytes is the maximum length of a short string, such as a title or a name.
	MaxShortBytes = 256
	// MaxShortWords is the highest result of Posting.ShortWords.
	MaxShortWords = 8

	maxFrequency = 8
	// postingKinds is the number of Posting values reserved for each row. Of these, maxFrequency values
	// encode how often a term occurs in long strings. The other values encode the word count of a short
	// string that contains the term.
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

// ShortWords returns the number of words in the short string in which the term occurs, capped at
// MaxShortWords. Only tokens for which InQuery is true count. It returns 0 for long strings.
func (p Posting) ShortWords() int { return max(0, int(p%postingKinds)+1-maxFrequency) }

const (
	// denseRows is the number of postings at which a term's rows are also stored as a Set. From this size
	// on, the Set is no larger than the postings.
	denseRows = len(Set{}) * 8 / 2
	// sampleTerms is the interval at which terms are sampled for Block.samples.
	sampleTerms = 8
)

// Block is the inverted index of consecutive rows. It is immutable except for Tag, and has few
// pointers.
type Block struct {
	// First and End delimit the rows [First, End) that the block covers.
	First, End uint32
	// Partial is set if the block indexes only selected terms. See BuildPartial.
	Partial bool
	// Tag lets a structure derived from blocks, such as a search vocabulary, mark the blocks that it
	// already includes.
	Tag atomic.Value

	// text is the concatenation of all terms in byte order.
	text string
	// starts holds the offsets of each term, followed by the end offsets of the last term.
	starts []start
	// samples holds the first eight bytes of every sampleTerms-th term. Searching it first saves CPU cache
	// misses.
	samples []uint64
	// words is a Bloom filter of the block's words, in lower case and without accents. It answers most
	// lookups of absent words.
	words bloomFilter
	// postings holds all postings, ordered by term and then by row.
	postings []Posting
	// dense lists the numbers of the terms that have at least denseRows postings.
	dense []uint32
	// sets holds the rows of each term in dense.
	sets []Set
	// lengths holds the length of each row's text, in token positions.
	lengths []uint32
	// joined is set if any term represents two adjacent words written as one; see Splitter.Joins.
	joined bool

	// length is the sum of lengths, and nonEmpty is the number of rows with a nonzero length.
	length, nonEmpty uint64
	// cost is the memory that the Builder needed to build the block.
	cost int
}

// start is where a term begins in Block.text and Block.postings.
type start struct{ text, postings uint32 }

// Terms returns the number of terms. They are numbered in byte order.
func (b *Block) Terms() int { return len(b.starts) - 1 }

// Term returns term number i.
func (b *Block) Term(i int) string { return b.text[b.starts[i].text:b.starts[i+1].text] }

// Postings returns the postings of term number i, sorted by row.
func (b *Block) Postings(i int) []Posting {
	return b.postings[b.starts[i].postings:b.starts[i+1].postings]
}

// Length returns the length of a row's text in token positions. row is relative to the window.
func (b *Block) Length(row uint32) uint32 { return b.lengths[row-b.First%WindowRows] }

// Total returns the total text length of the given rows, and how many of them contain a word. rows is a
// bitmap with the layout of a Set, but may be shorter.
func (b *Block) Total(rows []uint64) (length, nonEmpty uint64) {
	var present int
	for _, word := range rows {
		present += bits.OnesCount64(word)
	}
	// If most rows are present, it is faster to sum the absent rows and subtract them from the totals.
	flip := uint64(0)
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

// abbreviate returns the first eight bytes of term as an integer that preserves their byte order.
func abbreviate(term string) uint64 {
	var first [8]byte
	copy(first[:], term)
	return binary.BigEndian.Uint64(first[:])
}

// Word returns the range [from, to) of the terms that are spellings of word. If isPrefix is set, it returns
// the range of all terms that begin with word. The range is empty if there is no such term. With isPrefix, an
// empty range lies where the word would sort; without it, the position of an empty range has no meaning.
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

// Joined is like Word, but searches the terms that represent two adjacent words written as one.
func (b *Block) Joined(word string, isPrefix bool) (from, to int) {
	if !b.joined {
		return 0, 0
	}
	return b.Word(joinMark+word, isPrefix)
}

// AddTo adds to dst the rows that contain any of the terms numbered [from, to).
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

// Rows yields the rows that contain term number i, in ascending order. The row numbers are relative to the
// whole index, not to the window.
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
