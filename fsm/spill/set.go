package spill

import "github.com/tidwall/btree"

// A SetCodec converts the elements of a Set to bytes and back. The bytes sort like the elements.
type SetCodec[T any] struct {
	Append func(dst []byte, element T) []byte
	Decode func(encoded []byte) (element T, ok bool) // fails only after an error of the File
}

// A Set is an ordered set. The methods that it only inherits see a Set in a File as empty.
type Set[T any] struct {
	*btree.BTreeG[T]
	stored *storedSet[T] // nil = in memory
}

type storedSet[T any] struct {
	part
	SetCodec[T]
}

func (s *storedSet[T]) encode(element T) []byte { return s.Append(s.prefix(), element) }

func (s *storedSet[T]) scan(from []byte, yield func(T) bool) {
	s.ascend(from, func(encoded, _ []byte) bool {
		element, ok := s.Decode(encoded)
		return ok && yield(element)
	})
}

// NewSet returns an empty Set in a file; nil = in memory.
func NewSet[T any](f *File, less func(a, b T) bool, codec SetCodec[T]) Set[T] {
	s := Set[T]{BTreeG: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
	if f != nil {
		s.stored = &storedSet[T]{f.newPart(), codec}
	}
	return s
}

// Set adds or replaces an element.
func (s Set[T]) Set(element T) {
	if s.stored == nil {
		s.BTreeG.Set(element)
		return
	}
	s.stored.put(s.stored.encode(element), nil)
}

// Load is Set, and faster for an element that is greater than all others.
func (s Set[T]) Load(element T) {
	if s.stored == nil {
		s.BTreeG.Load(element)
		return
	}
	s.Set(element)
}

// Delete removes an element.
func (s Set[T]) Delete(element T) {
	if s.stored == nil {
		s.BTreeG.Delete(element)
		return
	}
	s.stored.delete(s.stored.encode(element))
}

// Ascend yields the elements that are not less than from.
func (s Set[T]) Ascend(from T, yield func(T) bool) {
	if s.stored == nil {
		s.BTreeG.Ascend(from, yield)
		return
	}
	s.stored.scan(s.stored.encode(from), yield)
}

// Scan yields all elements.
func (s Set[T]) Scan(yield func(T) bool) {
	if s.stored == nil {
		s.BTreeG.Scan(yield)
		return
	}
	s.stored.scan(s.stored.prefix(), yield)
}

// Min returns the first element.
func (s Set[T]) Min() (first T, ok bool) {
	s.Scan(func(element T) bool {
		first, ok = element, true
		return false
	})
	return first, ok
}
