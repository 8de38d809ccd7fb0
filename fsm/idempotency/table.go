// Package idempotency stores the results of writes with an idempotency key, so that a
// retry returns the first result instead of being applied again.
//
// Only the applying goroutine uses a Table. Which results it keeps, and for how long, is
// a pure function of the records and the store's time. It has no readers, so nothing is
// staged; a copy for a snapshot shares the rows, which are immutable.
package idempotency

import (
	"crypto/sha256"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// limits determine which results are kept. They affect results, so they are the same on
// every node. Only tests change them.
type limits struct {
	window  int64 // ms; keys with an older time are refused
	slack   int64 // additional ms for which a row is kept, for clients whose clock is ahead
	bytes   int   // of all rows, by rowOverhead and their size
	outcome int   // of a single result
}

func defaultLimits() limits {
	return limits{
		window:  (24 * time.Hour).Milliseconds(),
		slack:   time.Hour.Milliseconds(),
		bytes:   128 << 20,
		outcome: 1 << 20,
	}
}

// rowOverhead is the memory for a row's entry in the index.
const rowOverhead = 48

// maxExpired is how many rows an entry removes at most because of their age, so that
// the first write after a long pause is not slow.
const maxExpired = 1024

// Table holds the results of records with an idempotency key.
type Table struct {
	limits limits
	rows   queue
	index  map[keyHash]position
	bytes  int // by rowOverhead and the size of the rows
	// evictedUpTo is the time of the newest removed row; 0 = there is none.
	evictedUpTo int64

	encoded []byte // the newest result, until it is stored
}

// New returns an empty Table.
func New() *Table { return newTable(defaultLimits()) }

func newTable(l limits) *Table { return &Table{limits: l, index: map[keyHash]position{}} }

// Stats describes the size of a Table.
type Stats struct {
	Rows  int
	Bytes int // approximate memory
}

// Stats returns the size of the table.
func (t *Table) Stats() Stats { return Stats{Rows: len(t.index), Bytes: t.bytes} }

// Do applies a record with an idempotency key. For a new key, it calls apply and stores
// the result, even a refusal, unless that is due to overload. For a known key, it returns
// the stored result. It refuses a different record with a known key, and a key that may
// have been evicted. Errors are fatal.
func (t *Table) Do(c *record.Change, rec *record.Idempotent, apply func(rec []byte) (record.Result, error)) (record.Result, error) {
	key, sum := hashKey(rec), xxhash.Sum64(rec.Record)
	if at, known := t.index[key]; known {
		first := t.rows.at(at)
		if first.sum != sum {
			return refused(c, fault.New(fault.IdempotencyMismatch, "the Idempotency-Key was used for another request")), nil
		}
		res, err := record.DecodeResult(first.outcome)
		res.Replayed = true
		return res, err
	}
	if created, ok := keyTime(rec.Key); ok {
		if since := max(c.Time-t.limits.window, t.evictedUpTo); created <= since {
			return refused(c, fault.New(fault.IdempotencyExpired,
				"the Idempotency-Key was made at %s, and requests are forgotten up to %s: it may have been carried out", formatTime(created), formatTime(since))), nil
		}
	}
	res, err := apply(rec.Record)
	if err != nil {
		return record.Result{}, err
	}
	// Records of older formats store this refusal like any other; their effect must not
	// change.
	if res.Fault != nil && res.Fault.Code == fault.Overloaded &&
		(c.Format >= record.FormatNoOverload || record.FormatOf(rec.Record) >= record.FormatRetryOverloaded) {
		return res, nil
	}
	t.insert(&row{key: key, sum: sum, time: c.Time, outcome: t.outcome(&res)})
	return res, nil
}

// Knows reports whether Do would answer rec from the table.
func (t *Table) Knows(rec *record.Idempotent) bool {
	_, known := t.index[hashKey(rec)]
	return known
}

func refused(c *record.Change, f *fault.Error) record.Result {
	return record.Result{Kind: record.KindIdempotent, Offset: c.Offset, Fault: f}
}

// outcome returns what is stored of a result. For a very large one, such as the rows of
// a statement, that is only the fact that it succeeded.
func (t *Table) outcome(res *record.Result) []byte {
	t.encoded = res.Append(t.encoded[:0])
	length := len(t.encoded)
	if length <= t.limits.outcome {
		return t.encoded
	}
	t.encoded = nil // release the memory
	short := record.Result{Kind: res.Kind, Offset: res.Offset, Fault: fault.New(fault.IdempotencyExpired,
		"the request was carried out, but its answer of %d bytes was too long to be kept", length)}
	return short.Append(nil)
}

// insert stores a row and removes the oldest ones if there is not enough space.
func (t *Table) insert(r *row) {
	at, size := t.rows.push(r)
	t.index[r.key] = at
	t.bytes += size + rowOverhead
	for t.bytes > t.limits.bytes {
		t.evictOldest()
	}
}

// Expire removes rows that are too old at the store's time now. It is called once per
// entry.
func (t *Table) Expire(now int64) {
	oldest := now - t.limits.window - t.limits.slack
	for n := 0; n < maxExpired && len(t.index) > 0 && t.rows.first().time < oldest; n++ {
		t.evictOldest()
	}
}

// evictOldest removes the oldest row. There must be one.
func (t *Table) evictOldest() {
	r, size := t.rows.pop()
	delete(t.index, r.key)
	t.bytes -= size + rowOverhead
	t.evictedUpTo = r.time
}

// keyHash is a cryptographic hash of a principal and its key, so that nobody can find a
// key that collides with another one.
type keyHash [16]byte

func hashKey(rec *record.Idempotent) keyHash {
	var buf [320]byte
	text := record.AppendBytes(buf[:0], rec.Principal)
	sum := sha256.Sum256(append(text, rec.Key...))
	return keyHash(sum[:])
}
