package record

// Idempotent is a record with an idempotency key, so that it is applied once. Layout:
// kind, principal, key, record as a byte string.
type Idempotent struct {
	Principal []byte // the owner of Key; empty if the API requires no authentication
	Key       []byte // the idempotency key that the client sent; never empty
	Record    []byte // the wrapped record, which has any kind except KindIdempotent
}

// Append appends the encoded record to dst.
func (i *Idempotent) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, byte(KindIdempotent)), i.Principal)
	dst = AppendBytes(dst, i.Key)
	return AppendBytes(dst, i.Record)
}

// DecodeIdempotent parses a record of KindIdempotent. Its fields are slices of rec.
func DecodeIdempotent(rec []byte) (Idempotent, error) {
	r := Reader{b: rec}
	expectKind(&r, KindIdempotent)
	i := Idempotent{
		Principal: r.Bytes("principal"),
		Key:       r.Bytes("idempotency key"),
		Record:    r.Bytes("idempotent record"),
	}
	if len(i.Key) == 0 {
		r.fail("idempotency key")
	}
	if kind := KindOf(i.Record); kind == 0 || kind == KindIdempotent {
		r.fail("kind of an idempotent record")
	}
	return i, r.Done("idempotent record")
}

func (i *Idempotent) validate() error { return nil }
func (i *Idempotent) size() int       { return overhead + len(i.Principal) + len(i.Key) + len(i.Record) }

func splitIdempotent(rec []byte) ([][]byte, error) {
	i, err := DecodeIdempotent(rec)
	return [][]byte{i.Record}, err
}
