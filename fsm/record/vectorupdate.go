package record

import "cmp"

// Flag bits of VectorUpdate and VectorPatch.
const (
	flagVector = 1 << 0
	flagMeta   = 1 << 1
)

// VectorUpdate changes a point that exists.
// Layout: kind, flags, collection, id, [vector], [meta].
type VectorUpdate struct {
	Collection []byte
	ID         []byte
	Vector     []byte // the new vector, or empty to keep the current vector
	Meta       []byte // the new metadata in compact JSON, used if SetMeta is true; empty means null
	SetMeta    bool
}

// Append appends the encoded record to dst.
func (v *VectorUpdate) Append(dst []byte) []byte { return v.append(dst, KindVectorUpdate) }

func (v *VectorUpdate) append(dst []byte, kind Kind) []byte {
	var flags byte
	if len(v.Vector) > 0 {
		flags |= flagVector
	}
	if v.SetMeta {
		flags |= flagMeta
	}
	dst = append(dst, byte(kind), flags)
	dst = AppendBytes(dst, v.Collection)
	dst = AppendBytes(dst, v.ID)
	if len(v.Vector) > 0 {
		dst = AppendBytes(dst, v.Vector)
	}
	if v.SetMeta {
		dst = appendMeta(dst, v.Meta)
	}
	return dst
}

// DecodeVectorUpdate parses a record of KindVectorUpdate. Its byte slices are
// slices of rec.
func DecodeVectorUpdate(rec []byte) (VectorUpdate, error) {
	r := Reader{b: rec}
	v := r.vectorUpdate(KindVectorUpdate)
	return v, r.Done("vector update")
}

// vectorUpdate reads what VectorUpdate.append wrote.
func (r *Reader) vectorUpdate(kind Kind) VectorUpdate {
	expectKind(r, kind)
	flags := r.flags(flagVector|flagMeta, "vector update flags")
	v := VectorUpdate{SetMeta: flags&flagMeta != 0}
	v.Collection = r.collection("vector update collection")
	v.ID = r.Bytes("vector update id")
	if flags&flagVector != 0 {
		v.Vector = r.vector("vector update vector")
	}
	if v.SetMeta {
		v.Meta = r.meta("vector update meta")
	}
	return v
}

func (v *VectorUpdate) validate() error {
	err := cmp.Or(checkCollection(v.Collection), checkID(v.ID))
	if err == nil && len(v.Vector) > 0 {
		err = checkVector(v.Vector)
	}
	return err
}

func (v *VectorUpdate) size() int {
	return overhead + len(v.Collection) + len(v.ID) + len(v.Vector) + len(v.Meta)
}

// VectorPatch performs a VectorUpdate and then applies a JSON merge patch to the point's metadata. Unlike a
// VectorUpdate, it may be part of a transaction. It is refused if the patched metadata is larger than
// MaxBytes. Layout: the fields of VectorUpdate, patch, max bytes.
type VectorPatch struct {
	VectorUpdate
	Patch    []byte // compact JSON; empty or null means no patch
	MaxBytes uint64
}

// Append appends the encoded record to dst.
func (v *VectorPatch) Append(dst []byte) []byte {
	return AppendUint(appendMeta(v.append(dst, KindVectorPatch), v.Patch), v.MaxBytes)
}

// DecodeVectorPatch parses a record of KindVectorPatch. Its byte slices are slices of rec.
func DecodeVectorPatch(rec []byte) (VectorPatch, error) {
	r := Reader{b: rec}
	v := VectorPatch{VectorUpdate: r.vectorUpdate(KindVectorPatch)}
	v.Patch, v.MaxBytes = r.meta("vector patch"), r.Uint("vector patch max bytes")
	return v, r.Done("vector patch")
}

func (v *VectorPatch) size() int { return v.VectorUpdate.size() + len(v.Patch) }
