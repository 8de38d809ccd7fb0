package spill

import "github.com/tidwall/btree"

// A Codec converts the elements of a Set to bytes and back.
type Codec[T any] struct {
	// AppendKey appends bytes that sort like the elements.
	AppendKey func(dst []byte, element T) []byte
	// Value returns the rest of an element; nil = elements with equal keys are identical.
	Value func(element T) []byte
	// Decode fails only after an error of the File.
	Decode func(key, value []byte) (element T, ok bool)
}

// A Set is an ordered set. The methods that it only inherits see a Set in a File as empty.
type Set[T any] struct {
	*btree.BTreeG[T]
	stored *storedSet[T] // nil = in memory
}

type storedSet[T any] struct {
	part
	Codec[T]
	len int
}

func (s *storedSet[T]) key(element T) []byte { return s.AppendKey(s.prefix(), element) }

func (s *storedSet[T]) find(element T) (found T, ok bool) {
	key := s.key(element)
	switch value, ok := s.get(key); {
	case !ok:
		return found, false
	case s.Value == nil:
		return element, true
	default:
		return s.Decode(key[prefixBytes:], value)
	}
}

func (s *storedSet[T]) store(element T) {
	var value []byte
	if s.Value != nil {
		value = s.Value(element)
	}
	s.put(s.key(element), value)
}

func (s *storedSet[T]) scan(from []byte, yield func(T) bool) {
	s.ascend(from, func(key, value []byte) bool {
		element, ok := s.Decode(key, value)
		return ok && yield(element)
	})
}

// NewSet returns an empty Set in a file; nil = in memory.
func NewSet[T any](f *File, less func(a, b T) bool, codec Codec[T]) Set[T] {
	s := Set[T]{BTreeG: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
	if f != nil {
		s.stored = &storedSet[T]{part: f.newPart(), Codec: codec}
	}
	return s
}

// Copy returns a copy in constant time. That of a Set in a File is the same Set.
func (s Set[T]) Copy() Set[T] { return Set[T]{s.BTreeG.Copy(), s.stored} }

// Len returns the number of elements.
func (s Set[T]) Len() int {
	if s.stored == nil {
		return s.BTreeG.Len()
	}
	return s.stored.len
}

// Get returns the element that sorts like another.
func (s Set[T]) Get(element T) (found T, ok bool) {
	if s.stored == nil {
		return s.BTreeG.Get(element)
	}
	return s.stored.find(element)
}

// Set adds an element, and returns the one that it replaces.
func (s Set[T]) Set(element T) (old T, replaced bool) {
	if s.stored == nil {
		return s.BTreeG.Set(element)
	}
	if old, replaced = s.stored.find(element); !replaced {
		s.stored.len++
	}
	s.stored.store(element)
	return old, replaced
}

// Load adds an element that the Set lacks. It is fastest for one that is greater than all others.
func (s Set[T]) Load(element T) {
	if s.stored == nil {
		s.BTreeG.Load(element)
		return
	}
	s.stored.len++
	s.stored.store(element)
}

// Delete removes and returns the element that sorts like another.
func (s Set[T]) Delete(element T) (old T, deleted bool) {
	if s.stored == nil {
		return s.BTreeG.Delete(element)
	}
	if old, deleted = s.stored.find(element); deleted {
		s.stored.len--
		s.stored.delete(s.stored.key(element))
	}
	return old, deleted
}

// Ascend yields the elements that are not less than from.
func (s Set[T]) Ascend(from T, yield func(T) bool) {
	if s.stored == nil {
		s.BTreeG.Ascend(from, yield)
		return
	}
	s.stored.scan(s.stored.key(from), yield)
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
