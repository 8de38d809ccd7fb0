package record

import "fmt"

// Versioned wraps a record so that it is applied by the rules of the given Format. This lets a release
// correct the behavior of a record kind without changing the effect of entries that are already in the log.
// Versioned goes outside the Idempotent wrapper, so that a retry is recognized as the same request whatever
// its format.
//
// Layout: kind, format, record as a byte string, the SQL limits (from FormatSQLLimits on), and an optional
// plan (from FormatPlans on).
type Versioned struct {
	Format uint64
	Record []byte
	Plan   []byte // an encoded Plan, or empty if the request has none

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

// CaptureRowChanges wraps rec so that its SQL events list the changed rows. Only logs from before Versioned
// contain this wrapper. Like Versioned, it goes outside the Idempotent wrapper. Layout: kind, record.
func CaptureRowChanges(rec []byte) []byte {
	return append([]byte{byte(KindCaptureRowChanges)}, rec...)
}

func splitCaptureRowChanges(rec []byte) ([][]byte, error) { return [][]byte{rec[1:]}, nil }
