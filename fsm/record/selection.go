package record

// Selection is what nodes of record format 7 propose before a delete by filter, so that it need not
// scan. It has no effect, and apply ignores it. Layout: kind, delete as a byte string, offset, last,
// number, ids.
type Selection struct {
	Delete []byte // a record of KindDocDelete or KindVectorDeleteMatching
	Offset uint64
	Last   string   // IDs is complete up to this id; empty = for the whole collection
	IDs    []string // in ascending order
}

// Append appends the encoded record to dst.
func (s *Selection) Append(dst []byte) []byte {
	dst = AppendUint(AppendBytes(append(dst, byte(KindSelection)), s.Delete), s.Offset)
	return appendStrings(AppendBytes(dst, s.Last), s.IDs)
}

// DecodeSelection parses a record of KindSelection. Delete is a slice of rec.
func DecodeSelection(rec []byte) (Selection, error) {
	r := Reader{b: rec}
	expectKind(&r, KindSelection)
	s := Selection{
		Delete: r.Bytes("selection delete"),
		Offset: r.Uint("selection offset"),
		Last:   string(r.Bytes("selection last id")),
	}
	s.IDs = r.strings("selection ids")
	return s, r.Done("selection")
}
