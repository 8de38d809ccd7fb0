package record

import "slices"

// FormatSelection is the format of KindSelection.
const FormatSelection = 7

// Selection lists what a delete by filter matches among the items that have not changed after an
// offset, so that the delete, which follows in a later record, need not scan its collection. It
// changes nothing, and the delete has the same effect without it. Layout: kind, delete as a byte
// string, offset, last, number, ids.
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
	s := Selection{Delete: r.Bytes("selection delete"), Offset: r.Uint("selection offset"), Last: string(r.Bytes("selection last id"))}
	s.IDs = r.strings("selection ids")
	return s, r.Done("selection")
}

// OfKinds returns the records of some kinds among rec and the records in it.
func OfKinds(rec []byte, wanted ...Kind) (found [][]byte) {
	kind := KindOf(rec)
	if slices.Contains(wanted, kind) {
		return [][]byte{rec}
	}
	for _, part := range kinds[kind].parts(rec) {
		found = append(found, OfKinds(part, wanted...)...)
	}
	return found
}
