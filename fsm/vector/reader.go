package vector

import (
	"cmp"
	"iter"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	textsearch "github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// Reader is a view of a collection at one offset. It is safe for concurrent use, and keeps the
// memory of its rows alive.
type Reader struct {
	table
	stats // at offset

	collection *collection // for immutable properties and maintenance
	name       string
	offset     uint64
	now        uint64 // points with a deadline up to now have expired; 0 = none has
	bytes      int64  // of the file
	records    uint64 // in the file
	index      *index
	metadata   *metadataIndex
	where      *filter.Filter // of the points that exist for the reader
}

// metadataIndex is what searches derive from the metadata of the rows.
type metadataIndex struct {
	filter.Index
	vocabulary textsearch.Vocabulary
}

// index is the set of graphs of a collection. It is immutable.
type index struct {
	graphs []*hnsw.Graph
	// Every live row below covered is in exactly one graph; later rows are in none.
	covered uint32
	// quantizer encodes the full chunks from covered on; nil = there are too few rows.
	quantizer *sq8.Quantizer
}

// codes holds the quantized vectors of a chunk, with one byte per dimension.
type codes struct {
	quantizer *sq8.Quantizer
	bytes     []byte   // rows x quantizer.Stride()
	outliers  []uint32 // rows that their codes do not represent
}

// Within limits r to the points in a scope, and returns it. r may be nil.
func (r *Reader) Within(scope *filter.Scope) *Reader {
	if r != nil {
		r.where = scope.Of(record.Vectors, r.name)
	}
	return r
}

// Len returns the number of points, including expired ones and those outside the scope.
func (r *Reader) Len() int { return int(r.live) }

// matching returns the rows in the reader's scope that match f, dead ones included, in the memory
// of dst.
func (r *Reader) matching(dst filter.Bitmap, f *filter.Filter) filter.Bitmap {
	dst = r.metadata.Rows(dst, cmp.Or(f, r.where), r.rows, r.meta)
	if f != nil {
		r.metadata.Restrict(dst, r.where, r.rows, r.meta)
	}
	return dst
}

// Points returns the points whose metadata matches f, in the order of their last writes. Call
// Point.Load before using their vectors.
func (r *Reader) Points(f *filter.Filter) iter.Seq[Point] {
	return func(yield func(Point) bool) {
		for row := range r.matching(nil, f).All {
			if !r.alive(row) {
				continue
			}
			if !yield(r.get(row)) {
				return
			}
		}
	}
}

// Metadata returns the ids and the metadata of all points, in the order of their last writes.
func (r *Reader) Metadata() iter.Seq2[string, string] {
	return func(yield func(id, meta string) bool) {
		for row := range r.matching(nil, nil).All {
			if p := r.point(row); r.alive(row) && !yield(p.id, p.meta) {
				return
			}
		}
	}
}

// alive reports whether a row below r.rows is alive at r.offset and has not expired.
func (r *Reader) alive(row uint32) bool {
	died := r.diedAt(row)
	return (died == 0 || died > r.offset) && (r.now == 0 || !r.expired(row, r.now))
}
