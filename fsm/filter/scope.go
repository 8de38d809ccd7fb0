package filter

import "github.com/kissvdb/kissvdb/fsm/record"

// Scope limits a read to some items of each collection. For the reader, the others do not exist.
// A nil Scope has all items.
type Scope struct {
	ID string // the same for scopes that have the same items
	// Filter returns the filter of a collection's items; nil = all.
	Filter func(model record.Model, collection string) *Filter
}

// Of is Filter for a Scope that may be nil.
func (s *Scope) Of(model record.Model, collection string) *Filter {
	if s == nil {
		return nil
	}
	return s.Filter(model, collection)
}

// HasKey reports whether the scope has a key with its value. Only documents are limited.
func (s *Scope) HasKey(key, value string) bool {
	if s == nil {
		return true
	}
	ref, ok := record.RefOfKey(key)
	return !ok || s.Filter(ref.Model, ref.Collection).Match(ref.ID, value)
}

// IsZero reports whether f is the zero Filter, which matches nothing.
func (f *Filter) IsZero() bool { return f != nil && f.root.op == opNothing }

// Restrict removes the rows that do not match f from rows, which Rows has returned for n.
func (x *Index) Restrict(rows Bitmap, f *Filter, n uint32, source Source) {
	if f != nil {
		var buffer [64]uint64 // suffices for a segment of documents
		rows.And(x.Rows(buffer[:], f, n, source))
	}
}
