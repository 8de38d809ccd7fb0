package filter

import "strings"

// The paths that name no field.
const (
	// WholeDocument is the path of the document itself.
	WholeDocument = "$"
	// IDPath is the path of the document's id.
	IDPath = "$id"
)

// valueAt returns the value at a path of the document with an id; empty if there is none.
func valueAt(id, doc, path string) string {
	switch path {
	case WholeDocument:
		return doc
	case IDPath:
		return string(appendQuoted(make([]byte, 0, len(id)+2), id))
	}
	if path, ok := strings.CutPrefix(path, spreadMark); ok {
		return spreadValues(doc, path)
	}
	return find(doc, path)
}

// pathQuery requests the value at a path, relative to some object.
type pathQuery struct {
	path string // the remaining part
	slot int    // where the value goes
}

// fewPaths is the number of paths whose values fit on the stack.
const fewPaths = 4

// findAll is valueAt for many paths, in one pass. It sets values by slot, and reports whether the
// document is an object.
func findAll(values []string, queries []pathQuery, id, doc string) (object bool) {
	var buffer [fewPaths]int
	w := walk{values: values, levels: append(buffer[:0], make([]int, len(queries))...)}
	for i := range queries {
		if path := queries[i].path; isOperator(path) {
			values[i] = valueAt(id, doc, path) // at level 0, so no member replaces it
		} else {
			w.open++
		}
	}
	s := scanner{text: doc}
	object = s.peek() == '{'
	if object && w.open > 0 {
		w.object(&s, queries, 0)
	}
	return object
}

// walk finds the values of any number of paths in one pass over a document.
type walk struct {
	values []string // by slot; empty = not found
	levels []int    // by slot: how many objects deep the value's field is
	open   int      // slots whose value may still be found, or found less deep
}

// object consumes the object that starts at s, at depth level, and searches it for the
// queries. It stops early once no slot is open.
func (w *walk) object(s *scanner, queries []pathQuery, level int) {
	var few [4]pathQuery // outside the loop, so that it stays on the stack
	for s.next() {
		name := s.name()
		inner := appendNested(few[:0], queries, name)
		c := s.peek()
		start := s.at
		if c == '{' && len(inner) > 0 {
			w.object(s, inner, level+1)
		} else {
			s.value()
		}
		for i := range queries {
			if queries[i].path == name {
				w.found(queries[i].slot, s.text[start:s.at], level)
			}
		}
		if w.open == 0 {
			return
		}
	}
}

// appendNested appends the queries whose path descends into the field name.
func appendNested(inner, queries []pathQuery, name string) []pathQuery {
	for i := range queries {
		path := queries[i].path
		if len(path) > len(name) && path[len(name)] == '.' && path[:len(name)] == name && !hasDot(name) {
			inner = append(inner, pathQuery{path: path[len(name)+1:], slot: queries[i].slot})
		}
	}
	return inner
}

func hasDot(name string) bool {
	for i := range len(name) {
		if name[i] == '.' {
			return true
		}
	}
	return false
}

// found stores the value of a slot, unless it has one from a lower depth, where a field's
// name is the entire rest of the path.
func (w *walk) found(slot int, value string, level int) {
	if w.values[slot] != "" && w.levels[slot] <= level {
		return
	}
	w.values[slot], w.levels[slot] = value, level
	if level == 0 {
		w.open--
	}
}

// find returns the value at a path of a document; empty if there is none.
func find(doc, path string) string {
	var (
		value   [1]string
		level   [1]int
		w       = walk{values: value[:], levels: level[:], open: 1}
		queries = [1]pathQuery{{path: path}}
		s       = scanner{text: doc}
	)
	if s.peek() == '{' {
		w.object(&s, queries[:], 0)
	}
	return value[0]
}

// Lookup returns the canonical form of the value at a dotted path of doc,
// which is valid JSON or empty for null; ok is false if there is none. Equal
// values, and only those, have the same canonical form. It is JSON itself.
func Lookup(doc, path string) (form string, ok bool) {
	value := find(doc, path)
	return canonical(value), value != ""
}
