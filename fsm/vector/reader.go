package vector

import (
	"iter"

	"github.com/kissvdb/kissvdb/fsm/filter"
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

// Points returns the points whose metadata matches f, in the order of their last writes. Call
// Point.Load before using their vectors.
func (r *Reader) Points(f *filter.Filter) iter.Seq[Point] {
	return func(yield func(Point) bool) {
		for row := range r.metadata.Rows(nil, f, r.rows, r.meta).All {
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
		for row := range r.rows {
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
