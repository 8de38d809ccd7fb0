package filter

import "github.com/kissvdb/kissvdb/fsm/record"

// Scope limits a read to a subset of each collection. To the reader, items outside the scope do not exist.
// A nil Scope includes all items.
type Scope struct {
	// ID identifies the scope. Scopes with the same ID include the same items.
	ID string
	// Filter returns the filter that selects the visible items of a collection, or nil if all items are
	// visible.
	Filter func(model record.Model, collection string) *Filter
}

// Of calls s.Filter. If s is nil, it returns a nil Filter, which matches everything.
func (s *Scope) Of(model record.Model, collection string) *Filter {
	if s == nil {
		return nil
	}
	return s.Filter(model, collection)
}

// HasKey reports whether the scope includes the given key-value pair. Keys that do not store a document are
// always included.
func (s *Scope) HasKey(key, value string) bool {
	if s == nil {
		return true
	}
	ref, ok := record.RefOfKey(key)
	return !ok || s.Filter(ref.Model, ref.Collection).Match(ref.ID, value)
}

// IsZero reports whether f is the zero Filter, which matches nothing.
func (f *Filter) IsZero() bool { return f != nil && f.root.op == opNothing }

// Restrict clears the bit of each row in the bitmap rows whose document does not match f. n and source have
// the same meaning as in Index.Rows.
func (x *Index) Restrict(rows Bitmap, f *Filter, n uint32, source Source) {
	if f != nil {
		// The buffer is large enough for one segment of a document collection.
		var buffer [64]uint64
		rows.And(x.Rows(buffer[:], f, n, source))
	}
}
