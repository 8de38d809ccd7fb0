package record

// Selection lists the items that match the filter of an upcoming delete. Only releases whose newest record
// format is 7 propose it, so that the delete need not scan the collection. A Selection does not affect
// results, and this release ignores it.
//
// Layout: kind, Delete as a byte string, Offset, Last, number of ids, ids.
type Selection struct {
	Delete []byte // a record of KindDocDelete or KindVectorDeleteMatching
	Offset uint64
	Last   string   // the last id that was searched, or empty if the whole collection was searched
	IDs    []string // the matching ids, in ascending order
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
