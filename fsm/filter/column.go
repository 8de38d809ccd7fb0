package filter

import (
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/cache"
)

// facet is the property of documents that a column indexes.
type facet uint8

const (
	facetObject  facet = iota // which documents are objects
	facetValue                // the value at a path
	facetElement              // the elements of the array at a path
	facetWord                 // the words at a path
	facetTerm                 // the terms of the document; see Index.Terms
)

// columnKey names a column.
type columnKey struct {
	facet facet
	path  string
}

// column indexes one facet of a growing prefix of the rows. Queries that it covers share
// it; growing it excludes them.
type column struct {
	mu       sync.RWMutex
	rows     atomic.Uint32     // rows below it are in the column; changed with mu held
	present  Bitmap            // rows that are an object, or have a value
	ids      map[string]uint32 // canonical value -> its index in postings
	postings []posting         // one per distinct value
	bytes    int64             // of postings and ids

	// Of facetWord and facetTerm: the rows are in blocks, and in postings those after
	// the last one, from 0 on.
	blocks     []*block
	blockBytes int64
}

// size returns about how many bytes the column refers to.
func (c *column) size() int64 { return c.bytes + c.blockBytes + int64(cap(c.present))*8 }

// grow is a step of cache.Entry.Build that adds rows below n.
func (c *column) grow(key columnKey, n uint32, doc func(row uint32) string) (bytes int64, done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, row := c.size(), c.rows.Load()
	for end := min(n, row+blockRows); row < end && c.size()-before < cache.StepBytes; row = c.rows.Add(1) {
		c.addRow(key, row, doc(row))
	}
	return c.size() - before, row >= n
}

// addRow adds the next row. It is idempotent, so it may be repeated after a panic.
func (c *column) addRow(key columnKey, row uint32, doc string) {
	switch key.facet {
	case facetObject:
		if s := (scanner{text: doc}); s.peek() == '{' {
			c.setPresent(row)
		}
	case facetValue:
		if value := find(doc, key.path); value != "" {
			c.setPresent(row)
			c.add(row, canonical(value))
		}
	case facetElement:
		for element := range elements(find(doc, key.path)) {
			c.add(row, canonical(element))
		}
	case facetWord:
		for word := range words(valueAt(doc, key.path)) {
			c.add(row%blockRows, word)
		}
		c.packIfLast(row)
	case facetTerm:
		for term := range terms(doc) {
			c.add(row%blockRows, term)
		}
		c.packIfLast(row)
	}
}

// packIfLast turns the postings into a block after its last row.
func (c *column) packIfLast(row uint32) {
	if row%blockRows != blockRows-1 {
		return
	}
	b := newBlock(c.postings)
	c.blocks, c.blockBytes = append(c.blocks, b), c.blockBytes+b.bytes()
	c.ids, c.postings, c.bytes = nil, nil, 0
}

// addWord sets the rows below n that have a word of an opWord in dst, which is sized for n.
func (c *column) addWord(dst Bitmap, word string, n uint32, scratch *Bitmap) {
	first := uint32(0)
	for _, b := range c.blocks {
		if first >= n {
			return
		}
		b.addTo(dst[first/64:], word, n-first)
		first += blockRows
	}
	if first >= n {
		return
	}
	if id, ok := c.ids[word]; ok {
		c.postings[id].addTo(dst[first/64:], n-first, scratch)
	} else if !strings.HasSuffix(word, `"`) {
		for i := range c.postings {
			if p := &c.postings[i]; strings.HasPrefix(p.value, word) {
				p.addTo(dst[first/64:], n-first, scratch)
			}
		}
	}
}

func (c *column) setPresent(row uint32) {
	for uint64(len(c.present))*64 <= uint64(row) {
		c.present = append(c.present, 0)
	}
	c.present.set(row)
}

// postingBytes is the approximate size of a distinct value without its text: its posting
// and its map entry, with their spare capacity.
const postingBytes = int64(unsafe.Sizeof(posting{})) + 64

// add adds a row that has a value, in its canonical form.
func (c *column) add(row uint32, form string) {
	if id, known := c.ids[form]; known {
		c.bytes += c.postings[id].add(row)
		return
	}
	if c.ids == nil {
		c.ids = make(map[string]uint32)
		c.bytes += 2 * postingBytes // the smallest map
	}
	form = strings.Clone(form) // the index keeps no document alive
	c.ids[form] = uint32(len(c.postings))
	c.postings = append(c.postings, posting{value: form, rank: rankOf(form), first: row, last: row})
	c.bytes += postingBytes + int64(len(form)+len(form)/16)
}
