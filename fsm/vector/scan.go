package vector

import (
	"context"
	"math"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
	"github.com/kissvdb/kissvdb/fsm/vector/sq8"
)

// eachBatch calls fn with batches of the matching rows, in ascending order, starting at the given row. The
// batches may include dead rows.
func (s *search) eachBatch(ctx context.Context, from uint32, fn func(rows []uint32)) error {
	ids := s.ids[:0]
	words := int((uint64(s.reader.rows) + 63) / 64)
	for i := int(from / 64); i < words; i++ {
		for word := s.word(i, from); word != 0; word &= word - 1 {
			ids = append(ids, uint32(i*64+bits.TrailingZeros64(word)))
		}
		if len(ids) <= batch-64 && (i < words-1 || len(ids) == 0) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		fn(ids)
		if s.err != nil {
			return s.err
		}
		ids = ids[:0]
	}
	s.ids = ids
	return nil
}

// word returns a bit mask for the rows 64*i to 64*i+63. A bit is set if its row exists, matches the filter,
// and is >= from.
func (s *search) word(i int, from uint32) uint64 {
	word := ^uint64(0)
	if s.matches != nil {
		if i >= len(s.matches) {
			return 0
		}
		word = s.matches[i]
	}
	first := uint32(i * 64)
	if from > first {
		word &= ^uint64(0) << (from - first)
	}
	if left := s.reader.rows - first; left < 64 {
		word &= 1<<left - 1
	}
	return word
}

// inBatches calls fn with batches of the given rows, omitting rows that do not match or are newer than the
// reader. The batches may include dead rows.
func (s *search) inBatches(ctx context.Context, rows []uint32, fn func(rows []uint32)) error {
	for len(rows) > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		n := min(len(rows), batch)
		ids := s.ids[:0]
		for _, row := range rows[:n] {
			if row < s.reader.rows && (s.matches == nil || s.matches.Contains(row)) {
				ids = append(ids, row)
			}
		}
		fn(ids)
		if s.err != nil {
			return s.err
		}
		s.ids, rows = ids, rows[n:]
	}
	return nil
}

// eachChunk calls fn for each chunk, starting at the given row. fn receives the range [at, end) of rows to
// process, relative to the start of the chunk.
func (s *search) eachChunk(ctx context.Context, from uint32, fn func(c *chunk, at, end uint32)) error {
	r := s.reader
	for number, at := chunkOf(from); number < len(r.chunks); number, at = number+1, 0 {
		c := r.chunks[number]
		if c.first+at >= r.rows {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		fn(c, at, min(uint32(len(c.points)), r.rows-c.first))
		if s.err != nil {
			return s.err
		}
	}
	return nil
}

// poolRow adds row to the candidate pool, unless the row is dead or its norm is too extreme for float32
// scores. The caller has checked that score reaches the pool's limit.
func (s *search) poolRow(row uint32, score float32) {
	if scale := s.reader.Scale(row); scale == scale && s.reader.alive(row) {
		s.pool.add(row, score)
	}
}

// poolScores offers consecutive rows to the candidate pool. scores[i] is the score of row number first+i.
func (s *search) poolScores(first uint32, scores []float32) {
	for i, score := range scores {
		if score >= s.pool.limit {
			s.poolRow(first+uint32(i), score)
		}
	}
}

// poolScoresOf offers each rows[i] to the pool with the score scores[i].
func (s *search) poolScoresOf(rows []uint32, scores []float32) {
	for i, score := range scores {
		if score >= s.pool.limit {
			s.poolRow(rows[i], score)
		}
	}
}

// load stores pointers to the vectors of rows in s.rows, reading evicted vectors into a buffer. Whenever
// the buffer is full, and at the end, it calls compare to process s.rows[from:to]. A read error is stored
// in s.err.
func (s *search) load(rows []uint32, compare func(from, to int)) {
	t, from, used := &s.reader.table, 0, 0
	t.prefetchRows(rows)
	first := true
	for i, row := range rows {
		if s.rows[i] = t.inMemory(row); s.rows[i] != nil {
			continue
		}
		if used+t.stride > len(s.vectors) {
			if i > from {
				compare(from, i)
			}
			from, used = i, 0
			if len(s.vectors) < t.stride {
				s.vectors = make([]float32, max(maxKept, t.stride))
			}
		}
		vector := s.vectors[used : used+t.stride]
		used += t.stride
		clear(vector[t.dim:])
		if s.err = s.reading.read(t, row, vector); s.err != nil {
			return
		}
		if first && s.reading.fast && !s.reading.inOrder && t.file.cold.Load() {
			// This read was fast, and readahead cannot explain that, because the row does not follow the
			// previous read. Assume that the file is in the page cache again.
			t.file.cold.Store(false)
		}
		first = false
		s.rows[i] = &vector[0]
	}
	compare(from, len(rows))
}

// poolFloats scores the rows [at, end) of chunk c by their vectors, and offers them to the pool.
func (s *search) poolFloats(c *chunk, at, end uint32) {
	first := c.vectors.Load()
	if first == nil || s.reader.metric == record.Euclidean {
		rows := s.positions[:0]
		for ; at < end; at++ {
			rows = append(rows, c.first+at)
		}
		s.poolFloatsOf(rows)
		return
	}
	stride := s.reader.stride
	scores := s.scores[:end-at]
	kernel.DotFloatRows(s.unit, unsafe.Slice(first, int(end)*stride)[int(at)*stride:], scores)
	for i, scale := range c.scale[at:end] {
		scores[i] *= scale
	}
	s.poolScores(c.first+at, scores)
}

// poolFloatsOf scores the given rows by their vectors, and offers them to the pool. Dot products are
// computed in float32, and Euclidean distances exactly.
func (s *search) poolFloatsOf(rows []uint32) {
	scores := s.scores[:len(rows)]
	if s.reader.metric == record.Euclidean {
		s.scoreExactly(rows)
		for i := range rows {
			scores[i] = float32(s.exact[i])
		}
	} else {
		s.load(rows, func(from, to int) { kernel.DotFloats(s.unit, s.rows[from:to], scores[from:to]) })
	}
	if s.err != nil {
		return
	}
	for i, row := range rows {
		scores[i] *= s.reader.Scale(row)
	}
	s.poolScoresOf(rows, scores)
}

// poolCodes scores the rows [at, end) of chunk c by their quantized vectors, and offers them to the
// candidate pool. Rows that the quantizer cannot represent are scored by their float32 vectors.
func (s *search) poolCodes(c *chunk, codes *codes, at, end uint32) {
	query := s.prepare(codes.quantizer)
	products, scores := s.products[:end-at], s.scores[:end-at]
	query.CompareRows(codes.bytes[int(at)*codes.quantizer.Stride():], products)
	for i, product := range products {
		scores[i] = query.Score(product)
	}
	from, _ := slices.BinarySearch(codes.outliers, c.first+at)
	to, _ := slices.BinarySearch(codes.outliers, c.first+end)
	outliers := codes.outliers[from:to]
	for _, row := range outliers {
		scores[row-c.first-at] = nan
	}
	s.poolScores(c.first+at, scores)
	s.poolFloatsOf(outliers)
}

// poolCodesOf is like poolCodes, but scores the given rows of c, which must be in ascending order.
func (s *search) poolCodesOf(c *chunk, codes *codes, rows []uint32) {
	query := s.prepare(codes.quantizer)
	products, scores := s.products[:len(rows)], s.scores[:len(rows)]
	for i, row := range rows {
		s.positions[i] = row - c.first
	}
	query.Compare(codes.bytes, s.positions[:len(rows)], products)
	for i, product := range products {
		scores[i] = query.Score(product)
	}
	outliers := s.outliers[:0]
	for _, row := range codes.outliers {
		if i, ok := slices.BinarySearch(rows, row); ok {
			scores[i] = nan
			outliers = append(outliers, row)
		}
	}
	s.poolScoresOf(rows, scores)
	s.poolFloatsOf(outliers)
	s.outliers = outliers
}

// prepare returns the query in the form needed to compare it with vectors that q has quantized.
func (s *search) prepare(q *sq8.Quantizer) *sq8.Query {
	if s.quantizer != q {
		q.Query(&s.codes, s.unit)
		s.quantizer = q
	}
	return &s.codes
}

var nan = float32(math.NaN())
