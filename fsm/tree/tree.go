// Package tree provides the B-trees of github.com/tidwall/btree behind interfaces.
//
// The interfaces keep builds fast. The compiler generates all methods of a generic type again in every
// package that can reach the type, even through unexported fields. With concrete B-trees in the state
// machine, that takes most of the compile time of each package that uses the state machine.
//
// A tree has no lock. Any number of goroutines may read it while no goroutine changes it.
package tree

import "github.com/tidwall/btree"

// A Set is an ordered set. Two elements are equal if neither is less than the other.
type Set[T any] interface {
	// Len returns the number of elements.
	Len() int
	// Get returns the stored element that is equal to the given element.
	Get(element T) (found T, ok bool)
	// Min returns the first element.
	Min() (first T, ok bool)
	// Scan yields all elements in ascending order.
	Scan(yield func(T) bool)
	// Ascend yields the elements that are not less than from, in ascending order.
	Ascend(from T, yield func(T) bool)

	// Set adds element. If an equal element was present, Set replaces and returns it.
	Set(element T) (old T, replaced bool)
	// Load adds element, which must not be in the set yet. It is fastest if elements are added in ascending
	// order.
	Load(element T)
	// Delete removes and returns the stored element that is equal to the given element.
	Delete(element T) (old T, deleted bool)

	// Copy returns a copy in constant time. Both sets share their nodes until they change. Copy may run
	// concurrently with reads, but not with changes or another Copy.
	Copy() Set[T]
	// Unshare copies the shared nodes on the path to the element at the given position, as a change of that
	// element would. It reports whether a node holds an element at that position.
	Unshare(position int) bool
}

// NewSet returns an empty Set that is ordered by less.
func NewSet[T any](less func(a, b T) bool) Set[T] {
	return set[T]{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

type set[T any] struct{ *btree.BTreeG[T] }

func (s set[T]) Load(element T) { s.BTreeG.Load(element) }

func (s set[T]) Copy() Set[T] { return set[T]{s.BTreeG.Copy()} }

func (s set[T]) Unshare(position int) bool {
	_, ok := s.GetAtMut(position)
	return ok
}

// A Map is a map that is ordered by its keys. Its methods correspond to the methods of Set.
type Map[V any] interface {
	Len() int
	Get(key string) (value V, ok bool)
	Scan(yield func(key string, value V) bool)
	Ascend(from string, yield func(key string, value V) bool)
	Set(key string, value V) (old V, replaced bool)
	Delete(key string) (old V, deleted bool)
}

// NewMap returns an empty Map.
func NewMap[V any]() Map[V] { return new(btree.Map[string, V]) }
