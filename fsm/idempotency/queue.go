package idempotency

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// row is the stored result of one record with an idempotency key. Layout: the hashes of the key and of the
// record as one byte string, time, outcome.
type row struct {
	key     keyHash
	sum     uint64 // a hash of the record, which detects the reuse of a key for another request
	time    int64  // the store's time when the row was stored
	outcome []byte // the encoded result, or empty if the result was evicted

	// group is true if the row holds the result of a transaction of small writes (see isGroup). Such a
	// result is not evicted early, even if it is large. This field is not encoded with the row.
	group bool
}

// headerBytes is the size of the two hashes at the start of an encoded row: row.key and row.sum.
const headerBytes = len(keyHash{}) + 8

func (r *row) append(dst []byte) []byte {
	dst = record.AppendUint(dst, uint64(headerBytes))
	dst = append(dst, r.key[:]...)
	dst = binary.LittleEndian.AppendUint64(dst, r.sum)
	dst = record.AppendUint(dst, uint64(r.time))
	return record.AppendBytes(dst, r.outcome)
}

// readRow reads the next row, and returns false after an error. The row's outcome shares memory with the
// input.
func readRow(r *record.Reader) (row, bool) {
	header := r.Bytes("key hash of an idempotent record")
	if len(header) != headerBytes {
		return row{}, false
	}
	read := row{key: keyHash(header), sum: binary.LittleEndian.Uint64(header[len(keyHash{}):])}
	read.time = r.Time("time of an idempotent record")
	read.outcome = r.Bytes("outcome of an idempotent record")
	return read, !r.Failed()
}

// rowOverhead is the memory for a row's entry in the index.
const rowOverhead = 48

// maxChunkBytes is the size limit of a chunk that holds several rows, so that their positions fit in the
// uint16 place.at.
const maxChunkBytes = 64 << 10

// queue is a list of rows, oldest first, stored one after the other in chunks without
// pointers, so that the garbage collector need not scan a million rows. Written bytes
// never change.
type queue struct {
	chunks  [][]byte
	number  uint32 // the sequence number of chunks[0], which may wrap around
	start   int    // the byte position of the oldest row in chunks[0]
	dropped int    // the number of chunks dropped since the chunks slice was last cloned
	bytes   int    // the encoded size of all rows, plus rowOverhead for each
}

// push appends r and returns its position. chunkBytes is the preferred capacity if a new chunk is needed.
func (q *queue) push(r *row, chunkBytes int) (chunk uint32, at uint16) {
	last := len(q.chunks) - 1
	const maxFixed = headerBytes + 32 // the maximum size of a row without its outcome
	if need := len(r.outcome) + maxFixed; last < 0 || cap(q.chunks[last])-len(q.chunks[last]) < need {
		q.chunks = append(q.chunks, make([]byte, 0, max(min(chunkBytes, maxChunkBytes), need)))
		last++
	}
	start := len(q.chunks[last])
	q.chunks[last] = r.append(q.chunks[last])
	q.bytes += len(q.chunks[last]) - start + rowOverhead
	return q.number + uint32(last), uint16(start)
}

// at returns the row at a position.
func (q *queue) at(chunk uint32, at uint16) row {
	r, _ := readRow(record.NewReader(q.chunks[chunk-q.number][at:]))
	return r
}

func (q *queue) empty() bool { return q.bytes == 0 }

// oldest returns the time of the oldest row, or math.MaxInt64 if the queue is empty.
func (q *queue) oldest() int64 {
	if q.empty() {
		return math.MaxInt64
	}
	return q.at(q.number, uint16(q.start)).time
}

// pop removes the oldest row and returns it. The queue must not be empty.
func (q *queue) pop() row {
	rest := record.NewReader(q.chunks[0][q.start:])
	before := rest.Len()
	r, _ := readRow(rest)
	size := before - rest.Len()
	q.start += size
	q.bytes -= size + rowOverhead
	if rest.Len() == 0 {
		q.dropChunk()
	}
	return r
}

// dropChunk releases the first chunk.
func (q *queue) dropChunk() {
	q.chunks[0] = nil
	q.chunks, q.number, q.start = q.chunks[1:], q.number+1, 0
	q.dropped++
	if q.dropped > len(q.chunks) { // Reslicing does not free the start of the array, so copy the slice.
		q.chunks, q.dropped = slices.Clone(q.chunks), 0
	}
}

// copy returns a copy that is not affected by later changes. It copies only a few bytes
// per chunk.
func (q *queue) copy() queue {
	c := *q
	c.chunks = slices.Clone(q.chunks)
	return c
}
