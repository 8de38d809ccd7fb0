package vector

import (
	"context"
	"slices"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector/hnsw"
	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Name returns the collection's name.
func (r *Reader) Name() string { return r.name }

// Dim returns the dimension of the vectors.
func (r *Reader) Dim() int { return r.dim }

// Metric returns how vectors are compared.
func (r *Reader) Metric() record.Metric { return r.metric }

// Offset returns the event offset as of which the reader shows the collection.
func (r *Reader) Offset() uint64 { return r.offset }

// Search returns the points nearest to q.Vector, best first, breaking ties by id. It returns exactly
// min(q.K, matches) points, unless grouping or q.MinScore excludes some. With q.Exact, the result is exact
// and the same on every machine; otherwise it is approximate, with high recall. Search fails with a
// *fault.Error if q is invalid for the collection. It also fails if ctx is done or a vector cannot be read.
func (r *Reader) Search(ctx context.Context, q *Query) ([]Hit, error) {
	if err := r.check(q); err != nil {
		return nil, err
	}
	if r.live == 0 {
		return nil, ctx.Err()
	}
	s := searches.Get().(*search)
	defer s.release()
	s.begin(r, q)
	found, err := s.run(ctx)
	if err != nil {
		return nil, err
	}
	hits := make([]Hit, len(found))
	for i, f := range found {
		p := r.point(f.row)
		hits[i] = Hit{ID: p.id, Score: f.score, Meta: p.meta, Parts: s.parts[f.row]}
		if q.WithVectors {
			if hits[i].Vector, err = r.values(f.row); err != nil {
				return nil, err
			}
		}
	}
	return hits, nil
}

// meta returns the id and the metadata of row. It serves as a filter.Source.
func (r *Reader) meta(row uint32) (id, meta string) {
	p := r.point(row)
	return p.id, p.meta
}

// check returns an error if a query is invalid for the collection.
func (r *Reader) check(q *Query) error {
	switch {
	case len(q.Vector) != r.dim:
		return fault.New(fault.DimMismatch, "vector has %d values, collection %s needs %d",
			len(q.Vector), r.name, r.dim)
	case slices.ContainsFunc(q.Vector, notFinite):
		return fault.New(fault.InvalidArgument, "vector has a value that is not a finite number")
	case q.K < 1:
		return fault.New(fault.InvalidArgument, "k is %d, it must be at least 1", q.K)
	case q.Ef < 0:
		return fault.New(fault.InvalidArgument, "ef is %d, it must not be negative", q.Ef)
	case q.GroupBy != "" && q.GroupLimit < 1:
		return fault.New(fault.InvalidArgument, "group_limit is %d, it must be at least 1", q.GroupLimit)
	}
	return r.checkWork(q.Filter)
}

// checkWork returns an error if evaluating the filter f exceeds the work limit for any point that is visible to
// r.
func (r *Reader) checkWork(f *filter.Filter) error {
	sees := func(row uint32) bool { return r.alive(row) && r.where.Match(r.meta(row)) }
	return r.metadata.CheckWork(f, r.rows, r.meta, sees)
}

// batch is how many rows are compared before the search checks its context.
const batch = maxChunk

// searches pools the buffers of searches.
var searches = sync.Pool{New: func() any { return new(search) }}

// search holds the state and the buffers of one vector search.
type search struct {
	reader  *Reader
	query   *Query
	matches filter.Bitmap // the rows that match the filter; nil means all rows
	count   int           // number of matching rows, including dead rows

	vector []float32 // the query, padded to the stride
	norm   float64   // the Euclidean norm of vector
	// unit is the query vector that is used for approximate scores. It is normalized to length 1, unless the
	// metric is Euclidean.
	unit []float32
	// factor converts a score that was computed with the normalized query, search.unit, to the scale of the
	// final scores.
	factor float64

	quantizer *sq8.Quantizer // the quantizer for which search.codes was prepared
	codes     sq8.Query

	pool    pool
	ranking ranking
	walks   []hnsw.Search
	found   []hnsw.Candidate
	bitmap  filter.Bitmap
	nodes   []uint32
	parts   map[uint32]ScoreParts // each row's vector and text scores in a hybrid search

	// The following buffers hold the batch of rows being scored.
	ids       []uint32
	positions [batch]uint32 // row or node indexes
	outliers  []uint32
	rows      [batch]*float32
	products  [batch]int32
	scores    [batch]float32
	exact     [batch]float64

	reading rowReader
	vectors []float32 // buffer for vectors read from disk
	err     error     // a read error, which ends the search
}

// maxKept is the maximum length of a buffer that is retained for the next search.
const maxKept = 1 << 16

func (s *search) release() {
	s.reader, s.query, s.matches, s.quantizer = nil, nil, nil, nil
	s.ranking.reader, s.parts = nil, nil
	clear(s.walks)
	s.pool.items, s.ranking.items = recycle(s.pool.items), recycle(s.ranking.items)
	s.found, s.ids, s.nodes, s.bitmap = recycle(s.found), recycle(s.ids), recycle(s.nodes), recycle(s.bitmap)
	clear(s.rows[:])
	s.reading.reset()
	s.err = nil
	searches.Put(s)
}

func recycle[T any](buffer []T) []T {
	if cap(buffer) > maxKept {
		return nil
	}
	return buffer[:0]
}

// begin prepares the query.
func (s *search) begin(r *Reader, q *Query) {
	s.reader, s.query, s.count = r, q, int(r.rows)
	s.vector = append(s.vector[:0], q.Vector...)
	for len(s.vector) < r.stride {
		s.vector = append(s.vector, 0)
	}
	s.norm = norm(s.vector)
	s.factor = 1
	if r.metric == record.Dot {
		s.factor = s.norm
	}
	inverse := 1.0
	if s.norm > 0 && r.metric != record.Euclidean {
		// The inverse is computed in float64, because it could be out of range for a float32.
		inverse = 1 / s.norm
	}
	s.unit = s.unit[:0]
	for _, x := range s.vector {
		s.unit = append(s.unit, float32(float64(x)*inverse))
	}
}

// run executes the search and returns the rows of the hits, best first. The slice is valid until s is released.
func (s *search) run(ctx context.Context) ([]scored, error) {
	k := s.applyFilters()
	switch {
	case k == 0:
		return nil, ctx.Err()
	case s.query.GroupBy != "":
		return s.grouped(ctx, k)
	}
	return s.best(ctx, k)
}

// applyFilters finds the rows that the search may return, and returns how many of them it can return at most.
func (s *search) applyFilters() (k int) {
	if s.query.Filter != nil || s.reader.where != nil {
		s.bitmap = s.reader.matching(s.bitmap, s.query.Filter)
		s.matches, s.count = s.bitmap, s.bitmap.Count()
	}
	return int(min(uint64(s.query.K), uint64(s.count), s.reader.live))
}

// best returns the best k rows, or all if there are fewer, best first. They are valid
// until the next call. k must not exceed s.count.
func (s *search) best(ctx context.Context, k int) ([]scored, error) {
	if s.query.Text != nil && s.query.Text.Ranks() {
		return s.fused(ctx, k)
	}
	return s.nearest(ctx, k)
}

// nearest is like search.best, but ranks only by vector similarity and ignores the text of a hybrid search.
func (s *search) nearest(ctx context.Context, k int) ([]scored, error) {
	s.ranking.reset(s.reader, k)
	var err error
	switch chosen := s.chooseMethod(k); {
	case s.norm == 0 && s.reader.metric != record.Euclidean:
		err = s.rankZeroQuery(ctx)
	case chosen == exactFloat64:
		err = s.rankAll(ctx)
	case chosen == filteredFloat32:
		err = s.scanExact(ctx, k)
	default:
		err = s.approximate(ctx, k)
	}
	if err != nil {
		return nil, err
	}
	found := s.ranking.sorted()
	if minScore := s.query.MinScore; minScore != nil {
		for len(found) > 0 && found[len(found)-1].score < *minScore {
			found = found[:len(found)-1]
		}
	}
	return found, nil
}

// notFinite reports whether f is infinite or NaN: any other value minus itself is 0.
func notFinite(f float32) bool { return f-f != 0 }
