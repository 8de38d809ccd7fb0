package vector

import (
	"math"
	"math/bits"
	"strings"
	"sync/atomic"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
	"github.com/kissvdb/kissvdb/fsm/vector/memory"
	"github.com/kissvdb/kissvdb/internal/alloc"
)

// Rows are stored in chunks that never move. Each new chunk doubles the collection's capacity, until the
// chunks reach maxChunk rows. A collection therefore takes at most twice the memory of its rows.
const (
	minChunk = 1    // number of rows in the first chunk
	maxChunk = 1024 // maximum number of rows in a chunk

	// slabChunks is the number of full-size chunks whose vectors share one allocation of at most slabBytes.
	// Such large allocations can use huge pages.
	slabChunks = 16
	slabBytes  = 32 << 20

	minChunkBits = 0
	maxChunkBits = 10
	// smallChunks is the number of chunks with fewer than maxChunk rows, not counting chunk 0.
	smallChunks = maxChunkBits - minChunkBits
)

// Rows whose norm is outside these bounds are only compared in float64: sums of their float32
// products could overflow or underflow.
const (
	minFloat32Norm = 1e-15
	maxFloat32Norm = 1e15
)

// chunk is a block of rows. The writer fills rows that are not visible to readers yet. Once a row is
// visible, only its deletion offset (chunk.died) and its quantized form (chunk.codes) change.
type chunk struct {
	// first is the number of the chunk's first row.
	first uint32
	// vectors points to the vectors as they were written, each padded with zeros to the stride. It is nil
	// while they are evicted.
	vectors atomic.Pointer[float32]
	// extents holds the location of each row in the file. It is nil if the vectors are never evicted.
	extents []extent
	// scale holds the factor that turns each row's float32 dot product into its score: 1/norm for cosine,
	// and otherwise 1. It is NaN for a float64Only row, and 0 for a zero vector unless the metric is
	// Euclidean.
	scale []float32
	// norm holds the Euclidean norm of each row, computed with kernel.DotExact. It is nil unless the metric
	// is cosine.
	norm []float64
	// died holds the offset at which each row was deleted or replaced, or zero if the row is alive.
	died   []atomic.Uint64
	points []point
	// expires holds the expiry time of each row in Unix milliseconds, where zero means never. It is nil if
	// no row of the chunk expires.
	expires atomic.Pointer[[]uint64]
	// codes holds the quantized vectors. It is nil until the chunk is full and has been encoded, and again
	// once graphs cover all its rows.
	codes atomic.Pointer[codes]
}

type point struct {
	id, meta string
}

// newPoint copies id and meta, so that the point does not keep the memory of the Raft log entry alive.
func newPoint(id, meta []byte) point {
	var b strings.Builder
	b.Grow(len(id) + len(meta))
	b.Write(id)
	b.Write(meta)
	text := b.String()
	return point{id: text[:len(id)], meta: text[len(id):]}
}

// newChunk returns the next chunk of t.
func (t *table) newChunk() *chunk {
	number := len(t.chunks)
	first, rows := chunkRows(number)
	c := &chunk{
		first:  first,
		scale:  make([]float32, rows),
		died:   make([]atomic.Uint64, rows),
		points: make([]point, rows),
	}
	if t.metric == record.Cosine {
		c.norm = make([]float64, rows)
	}
	if number > 0 && t.file.onDisk() {
		c.extents = make([]extent, rows)
	}
	if c.extents == nil || t.isResident(c) {
		c.vectors.Store(&t.slab.take(number, t.stride)[0])
		return c
	}
	vectors, size := t.recycled, int(rows)*t.stride
	t.recycled, t.slab = nil, nil // What is left of the slab would keep its evicted vectors alive.
	if len(vectors) != size {
		vectors = make([]float32, size)
	}
	c.vectors.Store(&vectors[0])
	return c
}

// full reports whether the chunk lies entirely within the row range [0, rows).
func (c *chunk) full(rows uint32) bool { return uint64(c.first)+uint64(len(c.points)) <= uint64(rows) }

// chunkOf returns the chunk of a row and the row's index in it.
func chunkOf(row uint32) (number int, at uint32) {
	if row >= maxChunk {
		return smallChunks + int(row>>maxChunkBits), row & (maxChunk - 1)
	}
	number = bits.Len32(row >> minChunkBits)
	if number == 0 {
		return 0, row
	}
	return number, row - minChunk<<(number-1)
}

// chunkRows returns the first row of a chunk and the number of its rows.
func chunkRows(number int) (first, rows uint32) {
	switch {
	case number == 0:
		return 0, minChunk
	case number <= smallChunks:
		return minChunk << (number - 1), minChunk << (number - 1)
	}
	return uint32(number-smallChunks) << maxChunkBits, maxChunk
}

// table holds the rows of a collection. The writer appends to it. Readers have copies of the
// struct, which do not include later rows.
type table struct {
	dim    int
	stride int // float32s per row: dim, rounded up to a multiple of 8
	metric record.Metric
	file   *file // the file from which evicted vectors are read

	rows     uint32   // number of rows
	text     int64    // total length of all ids and metadata
	textHeap int64    // the memory of all ids and metadata
	deadText int64    // length of the ids and metadata in dead rows
	chunks   []*chunk // the chunks that store the rows
	expiring bool     // whether any row has an expiry time
	// float64Only lists the rows whose norm is too large or too small for float32 dot products.
	float64Only []uint32
	// maxNorm is an upper bound on the norm of all rows that are not in float64Only.
	maxNorm float64

	// slab and recycled provide memory for the vectors of new chunks. Only the writer uses them.
	slab     slab
	recycled []float32 // the memory of an evicted chunk
}

func newTable(dim int, metric record.Metric, f *file) table {
	stride := (dim + kernel.FloatLane - 1) / kernel.FloatLane * kernel.FloatLane
	return table{dim: dim, stride: stride, metric: metric, file: f}
}

// add appends a row and returns its number and its norm. The norm is finite only if all values are. vector
// must have the table's dimension. expiresAt is 0 if the row never expires. The last argument is the row's
// location in the file.
func (t *table) add(p point, vector []byte, expiresAt uint64, from extent) (row uint32, norm float64) {
	row = t.rows
	number, at := chunkOf(row)
	if number == len(t.chunks) {
		t.chunks = append(t.chunks, t.newChunk())
	}
	c := t.chunks[number]
	values := unsafe.Slice(t.inMemory(row), t.stride)
	record.DecodeVector(values[:0:t.dim], vector)
	if c.extents != nil {
		c.extents[at] = from
	}
	c.points[at] = p
	t.text += int64(len(p.id) + len(p.meta))
	t.textHeap += alloc.Size(len(p.id) + len(p.meta))
	c.died[at].Store(0)
	t.setExpiry(c, at, expiresAt)
	t.rows++
	return row, t.setNorm(c, at, values)
}

// setExpiry sets when a row expires. Only chunks with expiring rows allocate memory for this.
func (t *table) setExpiry(c *chunk, at uint32, expiresAt uint64) {
	expires := c.expires.Load()
	if expires == nil {
		if expiresAt == 0 {
			return
		}
		all := make([]uint64, len(c.points))
		expires = &all
		c.expires.Store(expires)
	}
	(*expires)[at] = expiresAt
	t.expiring = t.expiring || expiresAt != 0
}

// expiresAt returns when a row expires, in Unix milliseconds, or zero if it never does.
func (t *table) expiresAt(row uint32) uint64 {
	number, at := chunkOf(row)
	if expires := t.chunks[number].expires.Load(); expires != nil {
		return (*expires)[at]
	}
	return 0
}

// expired reports whether a row has expired at now, in Unix ms.
func (t *table) expired(row uint32, now uint64) bool {
	at := t.expiresAt(row)
	return at != 0 && at <= now
}

// slab is preallocated memory for the vectors of future chunks.
type slab []float32

// slabValues returns the number of float32 values in a slab for rows of the given stride.
func slabValues(stride int) int {
	size := maxChunk * stride
	return max(1, min(slabChunks, slabBytes/4/size)) * size
}

// take returns memory for the vectors of a chunk.
func (s *slab) take(number, stride int) []float32 {
	_, rows := chunkRows(number)
	size := int(rows) * stride
	// Allocate the first chunks individually, so that a small collection does not pay for a whole slab.
	if number < smallChunks+slabChunks {
		return make([]float32, size)
	}
	if len(*s) < size {
		*s = memory.Make[float32](slabValues(stride))
	}
	vectors := (*s)[:size:size]
	*s = (*s)[size:]
	return vectors
}

// setNorm sets the norm and the scale of a row, and returns the norm.
func (t *table) setNorm(c *chunk, at uint32, values []float32) float64 {
	norm := norm(values)
	if c.norm != nil {
		c.norm[at] = norm
	}
	switch {
	case norm == 0 && t.metric == record.Euclidean:
		c.scale[at] = 1
	case norm == 0:
		c.scale[at] = 0
		return norm
	case norm < minFloat32Norm || norm > maxFloat32Norm:
		c.scale[at] = float32(math.NaN())
		t.float64Only = append(t.float64Only, c.first+at)
		return norm
	case t.metric == record.Cosine:
		c.scale[at] = float32(1 / norm)
	default:
		c.scale[at] = 1
	}
	t.maxNorm = max(t.maxNorm, norm)
	return norm
}

// norm returns the Euclidean norm of a padded vector. It has the same bits on every machine.
func norm(values []float32) float64 {
	row := [1]*float32{&values[0]}
	var square [1]float64
	kernel.DotExact(values, row[:], square[:])
	return math.Sqrt(square[0])
}

// markDead marks a row as dead from offset on. Offset 0 revives it.
func (t *table) markDead(row uint32, offset uint64) {
	number, at := chunkOf(row)
	c := t.chunks[number]
	text := int64(len(c.points[at].id) + len(c.points[at].meta))
	if c.died[at].Swap(offset) != 0 {
		t.deadText -= text
	}
	if offset != 0 {
		t.deadText += text
	}
}

// inMemory returns a pointer to the row's padded vector, or nil if the vector has been evicted from memory.
func (t *table) inMemory(row uint32) *float32 {
	number, at := chunkOf(row)
	first := t.chunks[number].vectors.Load()
	if first == nil {
		return nil
	}
	return (*float32)(unsafe.Add(unsafe.Pointer(first), 4*int(at)*t.stride))
}

// Rows returns a function that reads rows, for use by a single goroutine. That function returns a pointer
// to the row's padded vector, which is valid until the next call.
func (t *table) Rows() func(row uint32) (*float32, error) {
	r := &rowReader{bulk: true}
	return func(row uint32) (*float32, error) { return r.row(t, row) }
}

// Scale returns the factor that turns a float32 dot product with row into a score. See chunk.scale.
func (t *table) Scale(row uint32) float32 {
	number, at := chunkOf(row)
	return t.chunks[number].scale[at]
}

// values returns the vector of a row as it was written.
func (t *table) values(row uint32) ([]float32, error) {
	first, err := new(rowReader).row(t, row)
	if err != nil {
		return nil, err
	}
	return unsafe.Slice(first, t.dim), nil
}

// get returns the point in row. If its vector is evicted, Point.Load reads it.
func (t *table) get(row uint32) Point {
	p := t.point(row)
	found := Point{ID: p.id, Meta: p.meta, ExpiresAt: t.expiresAt(row)}
	if first := t.inMemory(row); first != nil {
		found.Vector = unsafe.Slice(first, t.dim)
	} else {
		found.lazyVector = &lazyVector{t.file, t.extent(row), t.dim}
	}
	return found
}

func (t *table) point(row uint32) *point {
	number, at := chunkOf(row)
	return &t.chunks[number].points[at]
}

// diedAt returns the offset at which a row died, or 0 if it is alive.
func (t *table) diedAt(row uint32) uint64 {
	number, at := chunkOf(row)
	return t.chunks[number].died[at].Load()
}
