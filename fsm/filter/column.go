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
)

// columnKey names a column.
type columnKey struct {
	facet facet
	path  string
}

// column is an inverted index of one property of the documents, such as the value at a path. It covers the
// first rows of the data and is extended on demand. Queries hold mu for reading, and the grow method holds
// it for writing.
type column struct {
	mu sync.RWMutex
	// rows is the number of rows indexed so far. It is changed with mu held.
	rows atomic.Uint32
	// present holds the rows that are objects (facetObject) or have a value at the path (facetValue).
	present Bitmap
	// ids maps each canonical value to its index in postings.
	ids map[string]uint32
	// postings has one entry per distinct value.
	postings []posting
	// bytes is the approximate memory used by postings and ids.
	bytes int64
}

// size returns the approximate memory used by the column, in bytes.
func (c *column) size() int64 { return c.bytes + int64(cap(c.present))*8 }

// stepRows is the maximum number of rows that one call of grow adds. Queries on the column are blocked
// during the call.
const stepRows = 4096

// grow indexes the next batch of rows, and is done when the column covers n rows. It is a step function for
// cache.Entry.Build.
func (c *column) grow(key columnKey, n uint32, source Source) (bytes int64, done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, row := c.size(), c.rows.Load()
	for end := min(n, row+stepRows); row < end && c.size()-before < cache.StepBytes; row = c.rows.Add(1) {
		id, doc := source(row)
		c.addRow(key, row, id, doc)
	}
	return c.size() - before, row >= n
}

// addRow adds the next row. It is idempotent, so it may be repeated after a panic.
func (c *column) addRow(key columnKey, row uint32, id, doc string) {
	switch key.facet {
	case facetObject:
		if s := (scanner{text: doc}); s.peek() == '{' {
			c.setPresent(row)
		}
	case facetValue:
		if value := valueAt(id, doc, key.path); value != "" {
			c.setPresent(row)
			c.add(row, canonical(value))
		}
	case facetElement:
		for element := range elements(find(doc, key.path)) {
			c.add(row, canonical(element))
		}
	}
}

func (c *column) setPresent(row uint32) {
	for uint64(len(c.present))*64 <= uint64(row) {
		c.present = append(c.present, 0)
	}
	c.present.Set(row)
}

// postingBytes is the approximate size of a distinct value without its text: its posting
// and its map entry, with their spare capacity.
const postingBytes = int64(unsafe.Sizeof(posting{})) + 64

// add records that row has the given value, which must be in canonical form.
func (c *column) add(row uint32, form string) {
	if id, known := c.ids[form]; known {
		c.bytes += c.postings[id].add(row)
		return
	}
	if c.ids == nil {
		c.ids = make(map[string]uint32)
		c.bytes += 2 * postingBytes // the initial size of the map
	}
	// Copy the value, so that the index does not keep the whole document in memory.
	form = strings.Clone(form)
	c.ids[form] = uint32(len(c.postings))
	c.postings = append(c.postings, posting{value: form, rank: rankOf(form), first: row, last: row})
	c.bytes += postingBytes + int64(len(form)+len(form)/16)
}
