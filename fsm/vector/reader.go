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
	stats // the collection's counters as of offset

	collection *collection // used only for immutable properties and maintenance state
	name       string
	offset     uint64
	// now is the time at which expiry is evaluated. It is zero if no point has expired.
	now      uint64
	bytes    int64  // size of vectors.bin
	records  uint64 // number of frames in vectors.bin
	index    *index
	metadata *metadataIndex
	// where selects the points that are visible to the reader. Nil means all points.
	where *filter.Filter
}

// metadataIndex holds the indexes that filters and text searches build over the rows' metadata.
type metadataIndex struct {
	filter.Index
	vocabulary textsearch.Vocabulary
}

// index is the set of graphs of a collection. It is immutable.
type index struct {
	graphs []*hnsw.Graph
	// covered is the number of leading rows that have been indexed. Each indexable row below it belongs to
	// exactly one graph, and later rows belong to none.
	covered uint32
	// quantizer quantizes the rows that are not in a graph yet, one full chunk at a time. It is nil until
	// there are enough rows to train it.
	quantizer *sq8.Quantizer
}

// codes holds the quantized vectors of a chunk, with one byte per dimension.
type codes struct {
	quantizer *sq8.Quantizer
	bytes     []byte   // quantizer.Stride() bytes per row
	outliers  []uint32 // rows that the quantizer cannot represent
}

// Within limits r to the points in scope, and returns r, which may be nil.
func (r *Reader) Within(scope *filter.Scope) *Reader {
	if r != nil {
		r.where = scope.Of(record.Vectors, r.name)
	}
	return r
}

// Len returns the number of points, including points that have expired or are outside the reader's scope.
func (r *Reader) Len() int { return int(r.live) }

// matching returns the rows in the reader's scope that match f, including dead rows. It reuses the memory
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
