package spill

import "github.com/tidwall/btree"

// A Codec converts the elements of a Set to bytes and back.
type Codec[T any] struct {
	// AppendKey appends the key of element to dst. The byte order of the keys must match the order of the
	// elements.
	AppendKey func(dst []byte, element T) []byte
	// Value encodes the data of element that is not in its key. Value may be nil if elements with equal
	// keys are identical.
	Value func(element T) []byte
	// Decode rebuilds an element from its key and value. It may fail only after an error of the File.
	Decode func(key, value []byte) (element T, ok bool)
}

// A Set is an ordered set, stored in memory or in a File. If it is in a File, the embedded B-tree stays
// empty, so only the methods that Set itself declares see the elements.
type Set[T any] struct {
	*btree.BTreeG[T]
	stored *storedSet[T] // nil if the set is in memory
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

// NewSet returns an empty Set that is stored in f, or in memory if f is nil.
func NewSet[T any](f *File, less func(a, b T) bool, codec Codec[T]) Set[T] {
	s := Set[T]{BTreeG: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
	if f != nil {
		s.stored = &storedSet[T]{part: f.newPart(), Codec: codec}
	}
	return s
}

// Copy returns a copy of s in constant time. A Set in a File is not really copied: the result shares its
// content with s.
func (s Set[T]) Copy() Set[T] { return Set[T]{s.BTreeG.Copy(), s.stored} }

// Len returns the number of elements.
func (s Set[T]) Len() int {
	if s.stored == nil {
		return s.BTreeG.Len()
	}
	return s.stored.len
}

// Get returns the stored element that compares equal to the given element.
func (s Set[T]) Get(element T) (found T, ok bool) {
	if s.stored == nil {
		return s.BTreeG.Get(element)
	}
	return s.stored.find(element)
}

// Set adds element. If an equal element was present, Set replaces and returns it.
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

// Load adds element, which must not be in the Set yet. It is fastest if elements are added in ascending
// order.
func (s Set[T]) Load(element T) {
	if s.stored == nil {
		s.BTreeG.Load(element)
		return
	}
	s.stored.len++
	s.stored.store(element)
}

// Delete removes and returns the stored element that compares equal to the given element.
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
