// Package record defines the versioned binary formats of the state machine: entries (the
// payload of a Raft log entry), the records in them (one write each), results (what
// applying a record returned) and events (what it changed). Golden files in testdata pin
// every version. A released layout never changes; a new one gets a new version byte or
// kind.
//
// Integers are unsigned varints (LEB128, as in encoding/binary) unless stated otherwise.
// A byte string is a varint length and the bytes. Every value has exactly one encoding:
// an overlong varint, an unknown flag or trailing bytes do not decode, so equal values
// have equal bytes. In the comment of a type, "Layout:" lists the encoded fields in order,
// with optional fields in brackets.
//
//	format.go                        the record formats, and what each has changed
//	kind.go                          the table of record kinds
//	record.go, validate.go           the Record interface; validation before a record is proposed
//	state.go, stateupdate.go         records that write keys
//	document.go, docupdate.go        records that write documents
//	plan.go, selection.go            precomputed matches and indexes for updates and deletes by filter
//	vector.go, float.go              records that write vectors; the encoding of floats
//	vectorbatch.go, vectorupdate.go  batches and partial updates of vectors
//	sql.go, sqlvalue.go              SQL records, and their parameters
//	sqlresult.go, sqlchanges.go      the results of SQL, and the rows that it has changed
//	sqlescapes.go                    the size of long texts in JSON
//	sqllimits.go, schedule.go        limits on the cost of SQL; the leader's decisions about slow SQL
//	tx.go, sqltx.go                  transactions across data models; SQL transactions
//	bounds.go, checksum.go           records that set memory limits and request checksums
//	request.go                       the header of a request, which consists of wrapper records
//	queued.go, versioned.go          the wrappers for waiting SQL and for the record format
//	idempotent.go, guard.go          the wrappers for an idempotency key and for a token's access rules
//	entry.go, result.go, event.go    entries, results and events
//	stamp.go                         the running hash by which nodes compare their results
//	change.go                        the events of the entry being applied
//	codec.go                         varints, byte strings and the Reader
package record

// Record is a record that a client can write.
type Record interface {
	Append(dst []byte) []byte
	validate() error
	size() int // upper bound of the encoded size
}

// Validate returns an error if r is invalid regardless of the stored data, and so must not be proposed. For
// a batch, the error has the index of the first invalid operation. SQL is checked by package sqlite
// instead.
func Validate(r Record) error { return r.validate() }

// Encode returns the encoded record in newly allocated memory.
func Encode(r Record) []byte { return r.Append(make([]byte, 0, r.size())) }

// overhead is the maximum encoded size of a record or of a batch item, not counting its byte strings.
const overhead = 48

// MaxBatch is the maximum number of operations in a batch. It is part of the format;
// settings can only lower it.
const MaxBatch = 65536
