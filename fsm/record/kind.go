package record

import (
	"math"
	"slices"
	"strconv"
)

// Kind is the first byte of a record. The numbers must not change.
type Kind uint8

// The kinds of records. Each has a row in the kinds table.
const (
	KindStatePut             Kind = 1
	KindStateDelete          Kind = 2
	KindStateExpire          Kind = 3
	KindStateBatch           Kind = 4
	KindChecksum             Kind = 5
	KindVectorCreate         Kind = 6
	KindVectorDrop           Kind = 7
	KindVectorPut            Kind = 8
	KindVectorUpdate         Kind = 9
	KindVectorDelete         Kind = 10
	KindVectorPutBatch       Kind = 11
	KindVectorDeleteBatch    Kind = 12
	KindVectorVacuum         Kind = 13
	KindSQLExec              Kind = 14
	KindTx                   Kind = 15
	KindIdempotent           Kind = 16
	KindStateCheck           Kind = 17
	KindSQLScript            Kind = 18
	KindDocPatch             Kind = 19
	KindDocDelete            Kind = 20
	KindCaptureRowChanges    Kind = 21
	KindVectorPutTTLs        Kind = 22
	KindVectorDeleteMatching Kind = 23
	KindVersioned            Kind = 24
	KindSQLExpect            Kind = 25
	KindSQLBegin             Kind = 26
	KindSQLStep              Kind = 27
	KindSQLAdvance           Kind = 28
	KindQueued               Kind = 29
	KindSelection            Kind = 30
	KindVectorPatch          Kind = 31
	KindStateAdd             Kind = 32
	KindStateTouch           Kind = 33
	KindDocInsert            Kind = 34
	KindDocUpdate            Kind = 35
	KindGuarded              Kind = 36
	KindBounds               Kind = 37
	KindDocIndex             Kind = 38
	KindNoop                 Kind = 39
	KindSQLAbort             Kind = 40
	KindVectorPutAll         Kind = 41
)

// kindInfo holds the properties of a record kind. Its functions take an encoded record of that kind.
type kindInfo struct {
	// Every kind must set these fields.
	name   string
	format func(rec []byte) uint64 // see FormatOf
	result resultFields            // the fields that the record's result encodes

	// The remaining fields are optional.
	item      Kind                  // the kind of the per-item results, if the record is a batch
	inTx      bool                  // see InTx
	sql       bool                  // see HasSQL
	frees     func(rec []byte) bool // see FreesSpace
	versioned func(rec []byte) bool // see NeedsVersion
	// split returns the records that are nested in rec. The outer record inherits their properties.
	split func(rec []byte) ([][]byte, error)
}

// kinds holds the properties of every record kind. The only other list of all kinds is the dispatch in
// package fsm.
var kinds = [math.MaxUint8 + 1]kindInfo{
	KindStatePut:    {name: "StatePut", format: formatOfPut, result: withRevision, inTx: true, frees: precedesFreeing},
	KindStateDelete: {name: "StateDelete", format: since(0), result: headerOnly, inTx: true, frees: always},
	KindStateCheck:  {name: "StateCheck", format: since(0), result: headerOnly, inTx: true, frees: always},
	KindStateExpire: {name: "StateExpire", format: since(0), result: withCount, frees: always},
	KindStateBatch:  {name: "StateBatch", format: formatOfBatch, result: withBatch, item: KindStatePut, versioned: isAtomicBatch},
	KindStateAdd:    {name: "StateAdd", format: since(7), result: withRevision | withValue, inTx: true},
	KindStateTouch:  {name: "StateTouch", format: since(7), result: withRevision, inTx: true, frees: always},

	KindDocInsert: {name: "DocInsert", format: since(7), result: withRevision | withValue, inTx: true},
	KindDocUpdate: {name: "DocUpdate", format: formatOfUpdate, result: withDocuments, inTx: true, frees: isSmallUpdate, versioned: always},
	KindDocIndex:  {name: "DocIndex", format: since(FormatPlans), result: headerOnly, frees: always},
	KindDocPatch:  {name: "DocPatch", format: since(2), result: withRevision | withValue, inTx: true},
	KindDocDelete: {name: "DocDelete", format: formatOfDelete(2), result: withCount | withMore, inTx: true, frees: always, versioned: always},

	KindVectorCreate: {name: "VectorCreate", format: formatOfVectorCreate, result: headerOnly},
	KindVectorDrop:   {name: "VectorDrop", format: since(0), result: headerOnly, frees: always},
	KindVectorVacuum: {name: "VectorVacuum", format: since(0), result: headerOnly, frees: always},
	KindVectorPut:    {name: "VectorPut", format: formatOfVectorPut, result: headerOnly, inTx: true},
	KindVectorUpdate: {name: "VectorUpdate", format: since(0), result: headerOnly},
	KindVectorPatch:  {name: "VectorPatch", format: since(7), result: headerOnly, inTx: true},
	KindVectorDelete: {name: "VectorDelete", format: since(0), result: headerOnly, inTx: true, frees: always},

	KindVectorPutBatch:       {name: "VectorPutBatch", format: since(0), result: withBatch, item: KindVectorPut},
	KindVectorPutTTLs:        {name: "VectorPutTTLs", format: since(4), result: borrowed},
	KindVectorPutAll:         {name: "VectorPutAll", format: since(FormatVectorPutAll), result: headerOnly, inTx: true},
	KindVectorDeleteBatch:    {name: "VectorDeleteBatch", format: since(0), result: withBatch, item: KindVectorDelete, frees: always},
	KindVectorDeleteMatching: {name: "VectorDeleteMatching", format: formatOfDelete(4), result: withCount | withMore, inTx: true, frees: always, versioned: always},

	KindSQLExec:   {name: "SQLExec", format: since(0), result: withSQL, inTx: true, sql: true, frees: onlyDeletes, versioned: always},
	KindSQLScript: {name: "SQLScript", format: since(1), result: withSQLTotal | withSQL, sql: true, frees: onlyDeletes, versioned: always},
	KindSQLExpect: {name: "SQLExpect", format: since(7), result: borrowed, inTx: true, sql: true, frees: onlyDeletes, versioned: always},

	KindSQLBegin:   {name: "SQLBegin", format: since(7), result: withTransaction, sql: true, frees: always, versioned: always},
	KindSQLStep:    {name: "SQLStep", format: since(7), result: withCount | withIndex, sql: true, frees: stepFrees, versioned: always},
	KindSQLAbort:   {name: "SQLAbort", format: since(FormatScheduled), result: headerOnly, frees: always},
	KindSQLAdvance: {name: "SQLAdvance", format: since(7), result: headerOnly, frees: always},

	KindChecksum:  {name: "Checksum", format: formatOfChecksum, result: withIndex, frees: always},
	KindBounds:    {name: "Bounds", format: since(FormatBounds), result: withMore, frees: always},
	KindNoop:      {name: "Noop", format: since(FormatStamps), result: headerOnly, frees: always},
	KindSelection: {name: "Selection", format: since(7), result: headerOnly, frees: always},

	KindTx:                {name: "Tx", format: since(0), result: withOperations, split: splitTx},
	KindIdempotent:        {name: "Idempotent", format: since(0), result: headerOnly, split: splitIdempotent},
	KindCaptureRowChanges: {name: "CaptureRowChanges", format: since(FormatCaptureRowChanges), result: borrowed, split: splitCaptureRowChanges},
	KindVersioned:         {name: "Versioned", format: formatOfVersioned, result: borrowed, split: splitVersioned},
	KindGuarded:           {name: "Guarded", format: since(FormatGuarded), result: borrowed, split: splitGuarded},
	KindQueued:            {name: "Queued", format: since(FormatQueued), result: headerOnly, split: splitQueued},
}

// since returns the kindInfo.format function for a kind whose records all need the given format.
func since(format uint64) func(rec []byte) uint64 { return func([]byte) uint64 { return format } }

func always([]byte) bool { return true }

// Kinds returns all kinds in ascending order.
func Kinds() (all []Kind) {
	for k := range kinds {
		if kinds[k].name != "" {
			all = append(all, Kind(k))
		}
	}
	return all
}

// String returns the name of the kind, such as "StatePut".
func (k Kind) String() string {
	if name := kinds[k].name; name != "" {
		return name
	}
	return "Kind(" + strconv.Itoa(int(k)) + ")"
}

// KindOf returns the kind of an encoded record, or 0 if rec is empty.
func KindOf(rec []byte) Kind {
	if len(rec) == 0 {
		return 0
	}
	return Kind(rec[0])
}

// InTx reports whether a record of this kind may be part of a transaction.
func InTx(kind Kind) bool { return kinds[kind].inTx }

// FormatOf returns the oldest record format that can express rec and the records nested in it. For an
// unknown kind it returns math.MaxUint64, which no member supports.
func FormatOf(rec []byte) uint64 {
	k := &kinds[KindOf(rec)]
	if k.format == nil {
		return math.MaxUint64
	}
	format := k.format(rec)
	for _, part := range k.parts(rec) {
		format = max(format, FormatOf(part))
	}
	return format
}

// FreesSpace reports whether rec, including the records nested in it, adds little or nothing to the store:
// it deletes, drops, vacuums, renews a TTL, claims a job or only reads. Such records are accepted even if
// space is low. FreesSpace is called only before a record is proposed, never in apply.
func FreesSpace(rec []byte) bool {
	k := &kinds[KindOf(rec)]
	if parts := k.parts(rec); parts != nil {
		return !slices.ContainsFunc(parts, func(part []byte) bool { return !FreesSpace(part) })
	}
	return k.frees != nil && k.frees(rec)
}

// NeedsVersion reports whether the effect of rec, or of a record nested in it, depends on the format in a
// Versioned wrapper.
func NeedsVersion(rec []byte) bool {
	k := &kinds[KindOf(rec)]
	return k.versioned != nil && k.versioned(rec) || slices.ContainsFunc(k.parts(rec), NeedsVersion)
}

// HasSQL reports whether rec, or a record nested in it, runs SQL.
func HasSQL(rec []byte) bool {
	k := &kinds[KindOf(rec)]
	return k.sql || slices.ContainsFunc(k.parts(rec), HasSQL)
}

// parts returns the records nested in rec. It returns nil if there are none or if rec does not decode.
func (k *kindInfo) parts(rec []byte) [][]byte {
	if k.split == nil {
		return nil
	}
	parts, err := k.split(rec)
	if err != nil {
		return nil
	}
	return parts
}
