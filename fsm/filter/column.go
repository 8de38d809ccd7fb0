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

// column indexes one facet of a growing prefix of the rows. Queries that it covers share
// it; growing it excludes them.
type column struct {
	mu       sync.RWMutex
	rows     atomic.Uint32     // rows below it are in the column; changed with mu held
	present  Bitmap            // rows that are an object, or have a value
	ids      map[string]uint32 // canonical value -> its index in postings
	postings []posting         // one per distinct value
	bytes    int64             // of postings and ids
}

// size returns about how many bytes the column refers to.
func (c *column) size() int64 { return c.bytes + int64(cap(c.present))*8 }

// stepRows is the most rows that a step adds, during which queries wait.
const stepRows = 4096

// grow is a step of cache.Entry.Build that adds rows below n.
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
