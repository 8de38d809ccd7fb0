// Package record defines the versioned binary formats of the state machine: entries (the
// payload of a Raft log entry), the records in them (one write each), results (what
// applying a record returned) and events (what it changed). Golden files in testdata pin
// every version. A released layout never changes; a new one gets a new version byte or
// kind.
//
// Integers are unsigned varints (LEB128, as in encoding/binary) unless stated otherwise.
// A byte string is a varint length and the bytes. Every value has exactly one encoding:
// an overlong varint, an unknown flag or trailing bytes do not decode, so equal values
// have equal bytes.
//
//	kind.go                             the table of record kinds, and the formats
//	record.go, validate.go              what all records share; checks before the log
//	state.go, stateupdate.go            records of keys
//	document.go, docupdate.go           records of documents
//	plan.go, selection.go               what updates and deletes by filter match; their indexes
//	vector.go, vectorbatch.go, float.go records of vectors
//	sql.go, sqlchanges.go               records of SQL, and the rows that they changed
//	tx.go, sqltx.go                     transactions over all models, and of SQL
//	request.go                          the header around an operation
//	idempotent.go, versioned.go         its parts: idempotency keys, the rules of a format,
//	guard.go                            and the rules of a token
//	entry.go, result.go, event.go       entries, results and events
//	change.go                           the events of the entry being applied
//	codec.go                            varints, byte strings and the Reader
package record

// Record is a record that a client can write.
type Record interface {
	Append(dst []byte) []byte
	validate() error
	size() int // upper bound of the encoded size
}

// Validate returns an error if r must not be proposed, whatever the data is. For a batch, it
// has the index of the first invalid operation. SQL is checked by package sqlite.
func Validate(r Record) error { return r.validate() }

// Encode returns the encoded record in newly allocated memory.
func Encode(r Record) []byte { return r.Append(make([]byte, 0, r.size())) }

// overhead is the maximum size of an encoded record, or of an item in one, without its
// byte strings.
const overhead = 48

// MaxBatch is the maximum number of operations in a batch. It is part of the format;
// settings can only lower it.
const MaxBatch = 65536
