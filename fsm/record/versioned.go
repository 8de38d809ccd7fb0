package record

import "fmt"

// The formats from which a rule of apply holds. A record is subject to it if it is wrapped
// in a Versioned of at least that format.
const (
	FormatWords        = 6 // $text splits words by the rules of each script
	FormatAtomicEvents = 6 // the events of an atomic batch or a delete by filter are a transaction
	FormatSQLCounters  = 6 // last_insert_rowid() and changes() carry over within a transaction
	FormatSQLTables    = 6 // SQL events name renamed tables, and no shadow or temporary ones
	FormatSQLCodes     = 7 // a refusal of SQL has SQLite's result code
	FormatSQLKeys      = 7 // SQL events have the primary keys of changed rows
	FormatNoOverload   = 7 // an idempotency key stores no refusal with fault.Overloaded

	FormatPlans         = 8 // apply limits the work of updates and deletes by filter; see Plan
	FormatUnsetInArrays = 8 // an update cannot unset a path through an array
	FormatShrinking     = 8 // an update that does not enlarge a document is not subject to MaxBytes
	FormatStrictRules   = 8 // rules refuse ambiguous paths, and conceal items from writes

	FormatGroups = 10 // the result of a transaction of small writes is kept as long as its idempotency key
)

// FormatQueued is the format of KindQueued.
const FormatQueued = 7

// FormatVersioned is the newest format with a rule for the records of NeedsVersion.
const FormatVersioned = 11

// firstVersioned is the format that introduced KindVersioned.
const firstVersioned = 6

// Versioned applies a record by the rules of a format. This corrects the effect of a kind of
// record, while entries that were written without it keep theirs. It wraps a whole request
// with its idempotency key, so that the request is the same with and without it. Layout:
// kind, format, record as a byte string, from FormatSQLLimits on the limits, and from FormatPlans on a plan,
// if there is one.
type Versioned struct {
	Format uint64
	Record []byte
	Plan   []byte // an encoded Plan; empty = none

	SQLLimits SQLLimits
}

// Append appends the encoded record to dst.
func (v *Versioned) Append(dst []byte) []byte {
	dst = AppendBytes(AppendUint(append(dst, byte(KindVersioned)), v.Format), v.Record)
	if v.Format >= FormatSQLLimits {
		dst = v.SQLLimits.Append(dst)
	}
	return append(dst, v.Plan...)
}

func (v *Versioned) validate() error { return nil }
func (v *Versioned) size() int       { return overhead + len(v.Record) + len(v.Plan) }

// DecodeVersioned parses a record of KindVersioned. Record and Plan are slices of rec.
func DecodeVersioned(rec []byte) (Versioned, error) {
	r := Reader{b: rec}
	expectKind(&r, KindVersioned)
	v := Versioned{Format: r.Uint("record format"), Record: r.Bytes("versioned record")}
	switch kind := KindOf(v.Record); {
	case v.Format > Format:
		r.fail(fmt.Sprintf("record format %d: a newer version wrote it", v.Format))
	case v.Format < firstVersioned:
		r.fail("record format")
	case kind == 0 || kind == KindVersioned || kind == KindCaptureRowChanges || kind == KindQueued:
		r.fail("kind of a versioned record")
	}
	if v.Format >= FormatSQLLimits {
		v.SQLLimits = r.SQLLimits()
	}
	if v.Format >= FormatPlans && r.Len() > 0 && !r.Failed() {
		v.Plan, r.b = r.b, nil
	}
	return v, r.Done("versioned record")
}

func formatOfVersioned(rec []byte) uint64 { return NewReader(rec[1:]).Uint("record format") }

func splitVersioned(rec []byte) ([][]byte, error) {
	v, err := DecodeVersioned(rec)
	return [][]byte{v.Record}, err
}

// CaptureRowChanges wraps rec so that its SQL events list the changed rows. It serves
// members that do not understand Versioned, and likewise wraps a whole request with its
// idempotency key. Layout: kind, record.
func CaptureRowChanges(rec []byte) []byte {
	return append([]byte{byte(KindCaptureRowChanges)}, rec...)
}

func splitCaptureRowChanges(rec []byte) ([][]byte, error) { return [][]byte{rec[1:]}, nil }
