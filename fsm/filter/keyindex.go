package filter

import "strings"

// KeyIndex maps a path and a canonical scalar value, as returned by Filter.Key, to a T. It finds all
// entries that match a document in one pass over the document, regardless of the number of indexed paths.
// The zero value is empty.
type KeyIndex[T any] struct {
	// values holds the entries whose path ends at this node of the tree, keyed by canonical value.
	values map[string]T
	// children holds the subtrees, keyed by the next component of the path.
	children map[string]*KeyIndex[T]
}

// Get returns the entry for the given path and canonical value.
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

// Each calls visit for every entry whose value equals the document's value at the entry's path. If member
// names with dots make a path ambiguous, every interpretation of the path counts.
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

// descend returns the subtree at path, or nil if there are no entries at or below path.
func (x *KeyIndex[T]) descend(path string) *KeyIndex[T] {
	for name := range strings.SplitSeq(path, ".") {
		if x = x.children[name]; x == nil {
			return nil
		}
	}
	return x
}

func isScalar(value string) bool { return kindOf(value) != kindArray && kindOf(value) != kindObject }

// These limits bound the memory that one filter can occupy in a KeyIndex.
const (
	maxKeyValues = 1024
	maxKeyDepth  = 16
)

// FitsKeyIndex reports whether path and values may be stored in a KeyIndex: all values must be scalars, and
// their number and the depth of the path are limited.
func FitsKeyIndex(path string, values []string) bool {
	for _, value := range values {
		if !isScalar(value) {
			return false
		}
	}
	return len(values) <= maxKeyValues && strings.Count(path, ".") < maxKeyDepth
}
