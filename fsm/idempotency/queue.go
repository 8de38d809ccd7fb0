package idempotency

import (
	"encoding/binary"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// row is a record with an idempotency key and its result. Layout: key hash and sum as
// one byte string, time, outcome.
type row struct {
	key     keyHash
	sum     uint64 // of the record's bytes
	time    int64  // the store's time when it was applied
	outcome []byte // the encoded result
}

// headerBytes is the size of a row's key hash and sum.
const headerBytes = len(keyHash{}) + 8

func (r *row) append(dst []byte) []byte {
	dst = record.AppendUint(dst, uint64(headerBytes))
	dst = append(dst, r.key[:]...)
	dst = binary.LittleEndian.AppendUint64(dst, r.sum)
	dst = record.AppendUint(dst, uint64(r.time))
	return record.AppendBytes(dst, r.outcome)
}

// readRow reads the next row. ok is false after an error. The outcome refers to the
// input.
func readRow(r *record.Reader) (row, bool) {
	header := r.Bytes("name of an idempotent record")
	if len(header) != headerBytes {
		return row{}, false
	}
	read := row{key: keyHash(header), sum: binary.LittleEndian.Uint64(header[len(keyHash{}):])}
	read.time = r.Time("time of an idempotent record")
	read.outcome = r.Bytes("outcome of an idempotent record")
	return read, !r.Failed()
}

// chunkBytes is the size of a queue's allocations.
const chunkBytes = 256 << 10

// queue is a list of rows, oldest first, stored one after the other in chunks without
// pointers, so that the garbage collector need not scan a million rows. Written bytes
// never change.
type queue struct {
	chunks [][]byte
	number uint32 // of the first chunk; it may overflow
	start  int    // of the oldest row in the first chunk
}

// position is the position of a row.
type position struct{ chunk, at uint32 }

// push adds a row and returns its position and size.
func (q *queue) push(r *row) (position, int) {
	last := len(q.chunks) - 1
	const maxFixed = headerBytes + 32 // of a row without its outcome
	if need := len(r.outcome) + maxFixed; last < 0 || cap(q.chunks[last])-len(q.chunks[last]) < need {
		q.chunks = append(q.chunks, make([]byte, 0, max(chunkBytes, need)))
		last++
	}
	at := len(q.chunks[last])
	q.chunks[last] = r.append(q.chunks[last])
	return position{chunk: q.number + uint32(last), at: uint32(at)}, len(q.chunks[last]) - at
}

// at returns the row at a position.
func (q *queue) at(p position) row {
	r, _ := readRow(record.NewReader(q.chunks[p.chunk-q.number][p.at:]))
	return r
}

// first returns the oldest row. The queue must not be empty.
func (q *queue) first() row {
	r, _ := q.peek()
	return r
}

func (q *queue) peek() (r row, size int) {
	for q.start == len(q.chunks[0]) {
		q.chunks[0] = nil
		q.chunks, q.number, q.start = q.chunks[1:], q.number+1, 0
	}
	rest := record.NewReader(q.chunks[0][q.start:])
	before := rest.Len()
	r, _ = readRow(rest)
	return r, before - rest.Len()
}

// pop removes the oldest row and returns it with its size. The queue must not be empty.
func (q *queue) pop() (row, int) {
	r, size := q.peek()
	q.start += size
	return r, size
}

// copy returns a copy that is not affected by later changes. It copies only a few bytes
// per chunk.
func (q *queue) copy() queue {
	c := *q
	c.chunks = slices.Clone(q.chunks)
	return c
}
