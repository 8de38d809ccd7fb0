package filter

import (
	"iter"
	"strings"
	"unsafe"
)

// Strings yields the fields of a document that are strings, with their text.
// It does not look into objects. doc is valid JSON.
func Strings(doc string) iter.Seq2[string, string] {
	return func(yield func(name, text string) bool) {
		s := scanner{text: doc}
		if s.peek() != '{' {
			return
		}
		for s.next() {
			name := s.name()
			if value := s.value(); kindOf(value) == kindString && !yield(name, textOf(value)) {
				return
			}
		}
	}
}

// MaxTermLen is the maximum length of a term.
const MaxTermLen = 512

// terms yields the terms of a document. Each is valid until the next one.
func terms(doc string) iter.Seq[string] {
	return func(yield func(term string) bool) {
		var term []byte
		for name, text := range Strings(doc) {
			if len(name)+1+len(text) > MaxTermLen {
				continue
			}
			term = append(append(append(term[:0], name...), ':'), text...)
			if !yield(unsafe.String(&term[0], len(term))) {
				return
			}
		}
	}
}

// Terms calls visit for the terms of the rows below n that start with prefix and are not
// lower than from. A term is "name:text" of a top-level field that is a string. They come in
// no particular order, perhaps more than once, and are only valid during the call. visit
// returns false if it needs neither this term nor any higher one. See Rows for doc.
func (x *Index) Terms(prefix, from string, n uint32, doc func(row uint32) string, visit func(term string, row uint32) bool) {
	from = max(from, prefix)
	wanted := func(term string) bool { return term >= from && strings.HasPrefix(term, prefix) }
	c := x.column(columnKey{facet: facetTerm}, n, doc)
	defer c.mu.RUnlock()
	first := uint32(0)
	visitAll := func(term string, rows iter.Seq[uint32]) bool {
		for row := range rows {
			if first+row < n && !visit(term, first+row) {
				return false
			}
		}
		return true
	}
	for _, b := range c.blocks {
		for i := b.search(from); i < len(b.ends) && wanted(b.word(i)); i++ {
			if !visitAll(b.word(i), b.rowsOf(i)) {
				break
			}
		}
		first += blockRows
	}
	for i := range c.postings {
		if p := &c.postings[i]; wanted(p.value) {
			visitAll(p.value, p.all)
		}
	}
	for row := c.rows.Load(); row < n; row++ {
		for term := range terms(doc(row)) {
			if wanted(term) {
				visit(term, row)
			}
		}
	}
}
