package record

import (
	"math"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Result is the outcome of applying one record, and is the same on every node. The kinds table defines
// which fields each kind uses. The result of a refused record has only the header fields, and its Fault
// names the failed operation if the record has several. An Idempotent record returns the result of the
// record that it wraps; a result has KindIdempotent only if the idempotency table itself refused the
// request.
//
// Layout: version byte, kind, flags, offset, then the fields of the kind in the order of resultFields. In
// place of these fields, a refusal has the fault's code byte, its message, the index of the operation if
// flagOperation is set, and SQLite's result code if flagSQLiteCode is set.
type Result struct {
	// These fields form the header, which every result has.
	Kind     Kind
	Offset   uint64       // the offset of the record's last event, or the current offset if it had no events
	Fault    *fault.Error // nil on success
	Replayed bool         // whether this is the stored result of an earlier request with the same idempotency key
	Deleted  bool

	Revision  uint64
	ExpiresAt uint64 // the expiry time in Unix ms, or zero if the item never expires
	Value     []byte // the patched document, the new value of a counter, or the id of an inserted document
	Count     uint64
	More      bool // whether more items remain than the record could process
	Index     uint64
	Batch     []Result    // one result per item of a batch or operation of a transaction
	SQLTotal  SQLTotal    // the totals of an SQL script
	SQL       []SQLResult // one result per statement; a script returns only its first results

	Transaction uint64     // the id of an SQL transaction
	Documents   []Document // the documents that an update has written
}

// resultFields is the set of fields that a result encodes after its header. The fields are encoded in the
// order of the constants, so a new constant must be added at the end.
type resultFields uint16

const (
	borrowed        resultFields = 1 << iota // returns another kind's result, as a Versioned wrapper does
	headerOnly                               // encodes only the header
	withRevision                             // encodes Revision and ExpiresAt
	withValue                                // encodes Value
	withCount                                // encodes Count
	withMore                                 // encodes More
	withIndex                                // encodes Index
	withBatch                                // encodes Batch, whose results have the kind kindInfo.item
	withOperations                           // encodes Batch, whose results have any kind that InTx allows
	withSQLTotal                             // encodes SQLTotal
	withSQL                                  // encodes SQL
	withTransaction                          // encodes Transaction
	withDocuments                            // encodes Documents
)

const (
	resultVersion  = 1
	flagFault      = 1 << 0
	flagOperation  = 1 << 1
	flagDeleted    = 1 << 2
	flagReplayed   = 1 << 3
	flagSQLiteCode = 1 << 4
)

// Append appends the encoded result to dst.
func (res *Result) Append(dst []byte) []byte {
	return res.append(append(dst, resultVersion))
}

// appendHeader appends the kind, the flags, the offset and any fault.
func (res *Result) appendHeader(dst []byte) []byte {
	var flags byte
	if res.Fault != nil {
		flags |= flagFault
		if res.Fault.HasOperation {
			flags |= flagOperation
		}
		if res.Fault.SQLiteCode != "" {
			flags |= flagSQLiteCode
		}
	}
	if res.Deleted {
		flags |= flagDeleted
	}
	if res.Replayed {
		flags |= flagReplayed
	}
	dst = append(dst, byte(res.Kind), flags)
	dst = AppendUint(dst, res.Offset)
	if res.Fault != nil {
		dst = append(dst, byte(res.Fault.Code))
		dst = AppendBytes(dst, res.Fault.Message)
		if res.Fault.HasOperation {
			dst = AppendUint(dst, uint64(res.Fault.Operation))
		}
		if res.Fault.SQLiteCode != "" {
			dst = AppendBytes(dst, res.Fault.SQLiteCode)
		}
	}
	return dst
}

// append is Append without the version byte.
func (res *Result) append(dst []byte) []byte {
	dst = res.appendHeader(dst)
	if res.Fault != nil {
		return dst
	}
	fields := kinds[res.Kind].result
	if fields&withRevision != 0 {
		dst = AppendUint(AppendUint(dst, res.Revision), res.ExpiresAt)
	}
	if fields&withValue != 0 {
		dst = AppendBytes(dst, res.Value)
	}
	if fields&withCount != 0 {
		dst = AppendUint(dst, res.Count)
	}
	if fields&withMore != 0 {
		dst = appendBool(dst, res.More)
	}
	if fields&withIndex != 0 {
		dst = AppendUint(dst, res.Index)
	}
	if fields&(withBatch|withOperations) != 0 {
		dst = AppendUint(dst, uint64(len(res.Batch)))
		for i := range res.Batch {
			dst = res.Batch[i].append(dst)
		}
	}
	if fields&withSQLTotal != 0 {
		dst = res.SQLTotal.append(dst)
	}
	if fields&withSQL != 0 {
		dst = appendSQLResults(dst, res.SQL)
	}
	if fields&withTransaction != 0 {
		dst = AppendUint(dst, res.Transaction)
	}
	if fields&withDocuments != 0 {
		dst = appendDocuments(dst, res.Documents)
	}
	return dst
}

// DecodeResult parses a result. Its Fault, if any, has the result's offset.
func DecodeResult(b []byte) (Result, error) {
	r := Reader{b: b}
	if v := r.Byte("result version"); r.err == nil && v != resultVersion {
		return Result{}, corrupt("unknown result version")
	}
	res := decodeResult(&r, Kind(r.Byte("result kind")))
	if err := r.Done("result"); err != nil {
		return Result{}, err
	}
	return res, nil
}

// decodeResult reads the rest of a result whose kind byte was already read.
func decodeResult(r *Reader, kind Kind) Result {
	if fields := kinds[kind].result; fields == 0 || fields == borrowed {
		r.fail("result kind")
	}
	res := Result{Kind: kind}
	flags := r.flags(flagFault|flagOperation|flagDeleted|flagReplayed|flagSQLiteCode, "result flags")
	if flags&flagFault == 0 && flags&(flagOperation|flagSQLiteCode) != 0 {
		r.fail("result flags")
	}
	res.Deleted = flags&flagDeleted != 0
	res.Replayed = flags&flagReplayed != 0
	res.Offset = r.Uint("result offset")
	if flags&flagFault != 0 {
		res.Fault = decodeFault(r, flags, res.Offset)
		return res
	}
	res.decodeFields(r, &kinds[kind])
	return res
}

func (res *Result) decodeFields(r *Reader, k *kindInfo) {
	if k.result&withRevision != 0 {
		res.Revision, res.ExpiresAt = r.Uint("result revision"), r.Uint("result expiry")
	}
	if k.result&withValue != 0 {
		res.Value = r.Bytes("result value")
	}
	if k.result&withCount != 0 {
		res.Count = r.Uint("result count")
	}
	if k.result&withMore != 0 {
		res.More = r.flags(1, "result more") != 0
	}
	if k.result&withIndex != 0 {
		res.Index = r.Uint("result index")
	}
	if k.result&withBatch != 0 {
		res.Batch = decodeBatch(r, k.item)
	}
	if k.result&withOperations != 0 {
		res.Batch = decodeTxResults(r)
	}
	if k.result&withSQLTotal != 0 {
		res.SQLTotal = r.sqlTotal()
	}
	if k.result&withSQL != 0 {
		res.SQL = r.sqlResults()
	}
	if k.result&withTransaction != 0 {
		res.Transaction = r.Uint("result transaction")
	}
	if k.result&withDocuments != 0 {
		res.Documents = r.documents()
	}
}

// decodeBatch reads the per-item results of a batch, which must all have the given kind. An item is never a
// batch itself, so results do not nest deeper.
func decodeBatch(r *Reader, kind Kind) []Result {
	n := r.operations("result batch")
	var batch []Result
	for i := 0; i < n && r.err == nil; i++ {
		if Kind(r.Byte("kind of a batch's result")) != kind {
			r.fail("kind of a batch's result")
			break
		}
		batch = append(batch, decodePart(r, kind))
	}
	return batch
}

// decodePart reads a nested result. Only the outermost result may be marked as replayed.
func decodePart(r *Reader, kind Kind) Result {
	part := decodeResult(r, kind)
	if part.Replayed {
		r.fail("flags of a result's part")
	}
	return part
}

func decodeFault(r *Reader, flags byte, offset uint64) *fault.Error {
	f := &fault.Error{Offset: offset, HasOffset: true}
	f.Code = fault.Code(r.Byte("fault code"))
	f.Message = string(r.Bytes("fault message"))
	if flags&flagOperation != 0 {
		op := r.Uint("fault operation")
		if op > math.MaxInt32 {
			r.fail("fault operation")
		}
		f.Operation, f.HasOperation = int(op), true
	}
	if flags&flagSQLiteCode != 0 {
		if f.SQLiteCode = string(r.Bytes("sqlite code")); f.SQLiteCode == "" {
			r.fail("sqlite code")
		}
	}
	return f
}
