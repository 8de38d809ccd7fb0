package filter

import "strings"

// KeyIndex maps a path and a canonical scalar value, as Filter.Key returns them, to a T. It finds the
// entries of a document in one pass, however many paths it has. The zero value is empty.
type KeyIndex[T any] struct {
	values   map[string]T            // at the path that leads here
	children map[string]*KeyIndex[T] // by the next name of a path
}

// Get returns the entry of a path and a value.
func (x *KeyIndex[T]) Get(path, value string) (entry T, ok bool) {
	if at := x.descend(path); at != nil {
		entry, ok = at.values[value]
	}
	return entry, ok
}

// Set adds or replaces an entry.
func (x *KeyIndex[T]) Set(path, value string, entry T) {
	for name := range strings.SplitSeq(path, ".") {
		if x.children == nil {
			x.children = map[string]*KeyIndex[T]{}
		}
		if x.children[name] == nil {
			x.children[name] = &KeyIndex[T]{}
		}
		x = x.children[name]
	}
	if x.values == nil {
		x.values = map[string]T{}
	}
	x.values[value] = entry
}

// Delete removes an entry, which must exist.
func (x *KeyIndex[T]) Delete(path, value string) {
	name, rest, nested := strings.Cut(path, ".")
	child := x.children[name]
	if nested {
		child.Delete(rest, value)
	} else {
		delete(child.values, value)
	}
	if child.Empty() {
		delete(x.children, name)
	}
}

// Empty reports whether there are no entries.
func (x *KeyIndex[T]) Empty() bool { return len(x.values) == 0 && len(x.children) == 0 }

// Each visits the entries whose value the document with an id has at their path. Where names with
// dots make a path ambiguous, it visits those of every reading.
func (x *KeyIndex[T]) Each(id, doc string, visit func(T)) {
	if at := x.children[IDPath]; at != nil {
		at.visitValue(valueAt(id, doc, IDPath), visit)
	}
	if s := (scanner{text: doc}); s.peek() == '{' {
		x.visitObject(&s, visit)
	}
}

// visitObject consumes the object that starts at s.
func (x *KeyIndex[T]) visitObject(s *scanner, visit func(T)) {
	for s.next() {
		switch at := x.descend(s.name()); {
		case at == nil:
			s.value()
		case s.peek() == '{' && len(at.children) > 0:
			at.visitObject(s, visit)
		default:
			at.visitValue(s.value(), visit)
		}
	}
}

func (x *KeyIndex[T]) visitValue(value string, visit func(T)) {
	if len(x.values) == 0 || !isScalar(value) {
		return
	}
	if entry, ok := x.values[canonical(value)]; ok {
		visit(entry)
	}
}

// descend returns the part of the index below a path; nil = it is empty.
func (x *KeyIndex[T]) descend(path string) *KeyIndex[T] {
	for name := range strings.SplitSeq(path, ".") {
		if x = x.children[name]; x == nil {
			return nil
		}
	}
	return x
}

func isScalar(value string) bool { return kindOf(value) != kindArray && kindOf(value) != kindObject }

// Limits of a key, which bound the memory of one filter in a KeyIndex.
const (
	maxKeyValues = 1024
	maxKeyDepth  = 16
)

// FitsKeyIndex reports whether a KeyIndex takes a path with these values.
func FitsKeyIndex(path string, values []string) bool {
	for _, value := range values {
		if !isScalar(value) {
			return false
		}
	}
	return len(values) <= maxKeyValues && strings.Count(path, ".") < maxKeyDepth
}
