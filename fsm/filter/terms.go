package filter

import (
	"iter"
	"slices"
	"strings"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// Strings yields the name and the unquoted text of each top-level string field of doc, which must be valid
// JSON.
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

// MaxTermLen is the maximum length in bytes of a "name:text" term. Longer terms are not indexed.
const MaxTermLen = 512

// terms yields a "name:text" term for each top-level string field of doc. Each term is valid only until the
// next is yielded.
func terms(doc string) iter.Seq[string] {
	return func(yield func(term string) bool) {
		var term []byte
		for name, value := range Strings(doc) {
			if len(name)+1+len(value) > MaxTermLen {
				continue
			}
			term = append(append(append(term[:0], name...), ':'), value...)
			if !yield(unsafe.String(&term[0], len(term))) {
				return
			}
		}
	}
}

// termsName is the key of the term index in Index.words. It cannot collide with a path.
const termsName = "$terms"

// Terms calls visit for each term in the first n rows that has the given prefix and satisfies term >= from.
// A term is the string "name:text" for a top-level string field. Terms are visited in no particular order,
// possibly more than once, and are valid only during the call. visit returns false if it needs neither this
// term nor any greater term.
func (x *Index) Terms(prefix, from string, n uint32, source Source, visit func(term string, row uint32) bool) {
	from = max(from, prefix)
	blocks := x.termBlocks(n, source)
	for _, b := range blocks {
	block:
		for i := b.Search(from); i < b.Terms() && strings.HasPrefix(b.Term(i), prefix); i++ {
			for row := range b.Rows(i) {
				if row < n && !visit(b.Term(i), row) {
					break block
				}
			}
		}
	}
	for row := blocks.End(); row < n; row++ {
		_, doc := source(row)
		for term := range terms(doc) {
			if term >= from && strings.HasPrefix(term, prefix) {
				visit(term, row)
			}
		}
	}
}

// FindTerms calls visit for each of the first n rows that has one of the wanted terms, which must be sorted
// and distinct. It passes the term's position in wanted, and stops if visit returns false. A row that is
// not indexed is read only once for all terms.
func (x *Index) FindTerms(wanted []string, n uint32, source Source, visit func(term int, row uint32) bool) {
	blocks := x.termBlocks(n, source)
	for _, b := range blocks {
		for i, term := range wanted {
			at := b.Search(term)
			if at == b.Terms() || b.Term(at) != term {
				continue
			}
			for row := range b.Rows(at) {
				if row < n && !visit(i, row) {
					return
				}
			}
		}
	}
	for row := blocks.End(); row < n; row++ {
		_, doc := source(row)
		for term := range terms(doc) {
			if i, ok := slices.BinarySearch(wanted, term); ok && !visit(i, row) {
				return
			}
		}
	}
}

// termBlocks returns the index of the terms, for as many of the first n rows as the cache has room for.
func (x *Index) termBlocks(n uint32, source Source) text.Blocks {
	return x.words.Blocks(x.Cache, termsName, n, func(b *text.Builder, row uint32) {
		_, doc := source(row)
		for term := range terms(doc) {
			b.AddTerm(term)
		}
	})
}
