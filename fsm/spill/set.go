package spill

import "github.com/kissvdb/kissvdb/fsm/tree"

// A Codec converts the elements of a set to bytes and back.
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

// NewSet returns an empty set that is stored in f, or in memory if f is nil. A set in a File cannot be
// copied: its Copy method returns the set itself.
func NewSet[T any](f *File, less func(a, b T) bool, codec Codec[T]) tree.Set[T] {
	if f == nil {
		return tree.NewSet(less)
	}
	return &storedSet[T]{part: f.newPart(), Codec: codec}
}

// storedSet is a tree.Set whose elements are in a File.
type storedSet[T any] struct {
	part
	Codec[T]
	len int
}

func (s *storedSet[T]) key(element T) []byte { return s.AppendKey(s.prefix(), element) }

func (s *storedSet[T]) Get(element T) (found T, ok bool) {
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

func (s *storedSet[T]) Len() int { return s.len }

func (s *storedSet[T]) Min() (first T, ok bool) {
	for element := range s.Scan {
		return element, true
	}
	return first, false
}

func (s *storedSet[T]) Scan(yield func(T) bool) { s.scan(s.prefix(), yield) }

func (s *storedSet[T]) Ascend(from T, yield func(T) bool) { s.scan(s.key(from), yield) }

func (s *storedSet[T]) Set(element T) (old T, replaced bool) {
	if old, replaced = s.Get(element); !replaced {
		s.len++
	}
	s.store(element)
	return old, replaced
}

func (s *storedSet[T]) Load(element T) {
	s.len++
	s.store(element)
}

func (s *storedSet[T]) Delete(element T) (old T, deleted bool) {
	if old, deleted = s.Get(element); deleted {
		s.len--
		s.delete(s.key(element))
	}
	return old, deleted
}

func (s *storedSet[T]) Copy() tree.Set[T] { return s }

// Unshare does nothing, because the set has no nodes in memory.
func (s *storedSet[T]) Unshare(int) bool { return false }
