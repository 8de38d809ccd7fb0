package record

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// minPoint is the minimum size of a point in a batch: the lengths of its id, vector and
// metadata, and one float.
const minPoint = 7

// VectorPutBatch writes several points independently. Only ID, Vector, Meta and TTL of the items are used.
//
// Layout: kind, collection, number of items, then for each item: id, vector, meta. If any item has a TTL,
// the kind is KindVectorPutTTLs, and each item is encoded as: flags, id, vector, meta, [ttl].
type VectorPutBatch struct {
	Collection []byte
	Items      []VectorPut
}

// Append appends the encoded record to dst.
func (v *VectorPutBatch) Append(dst []byte) []byte {
	kind := KindVectorPutBatch
	if slices.ContainsFunc(v.Items, hasTTL) {
		kind = KindVectorPutTTLs
	}
	return v.append(dst, kind)
}

func (v *VectorPutBatch) append(dst []byte, kind Kind) []byte {
	dst = AppendBytes(append(dst, byte(kind)), v.Collection)
	dst = AppendUint(dst, uint64(len(v.Items)))
	for i := range v.Items {
		item := &v.Items[i]
		if kind != KindVectorPutBatch {
			dst = appendBool(dst, item.TTL.Set)
		}
		dst = item.appendTTL(item.appendPoint(dst))
	}
	return dst
}

func hasTTL(item VectorPut) bool { return item.TTL.Set }

// DecodeVectorPutBatch parses a record of KindVectorPutBatch or KindVectorPutTTLs. Its
// byte slices are slices of rec.
func DecodeVectorPutBatch(rec []byte) (VectorPutBatch, error) {
	if KindOf(rec) == KindVectorPutTTLs {
		return decodePoints(rec, KindVectorPutTTLs)
	}
	return decodePoints(rec, KindVectorPutBatch)
}

func decodePoints(rec []byte, kind Kind) (VectorPutBatch, error) {
	r := Reader{b: rec}
	expectKind(&r, kind)
	v := VectorPutBatch{Collection: r.collection("vector batch collection")}
	n := r.operations("vector batch points")
	v.Items = make([]VectorPut, 0, min(n, len(r.b)/minPoint))
	for i := 0; i < n && r.err == nil; i++ {
		var flags byte
		if kind != KindVectorPutBatch {
			flags = r.flags(flagTTL, "vector batch flags")
		}
		item := r.point()
		item.TTL = r.optional(flags, flagTTL, "vector batch ttl")
		v.Items = append(v.Items, item)
	}
	if r.err == nil && kind == KindVectorPutTTLs && !slices.ContainsFunc(v.Items, hasTTL) {
		r.fail("vector batch without a ttl")
	}
	return v, r.Done("vector batch")
}

func (v *VectorPutBatch) validate() error {
	if err := cmp.Or(checkBatch(len(v.Items)), checkCollection(v.Collection)); err != nil {
		return err
	}
	for i := range v.Items {
		if err := cmp.Or(checkID(v.Items[i].ID), checkVector(v.Items[i].Vector)); err != nil {
			return fault.InOperation(err, i)
		}
	}
	return nil
}

func (v *VectorPutBatch) size() int {
	size := overhead + len(v.Collection)
	for i := range v.Items {
		size += v.Items[i].size()
	}
	return size
}

// VectorPutAll writes several points in a transaction, and is refused if any of them is refused.
// It has the layout of KindVectorPutTTLs, whether or not an item has a ttl.
type VectorPutAll VectorPutBatch

// Append appends the encoded record to dst.
func (v *VectorPutAll) Append(dst []byte) []byte {
	return (*VectorPutBatch)(v).append(dst, KindVectorPutAll)
}

// DecodeVectorPutAll parses a record of KindVectorPutAll. Its byte slices are slices of rec.
func DecodeVectorPutAll(rec []byte) (VectorPutAll, error) {
	v, err := decodePoints(rec, KindVectorPutAll)
	return VectorPutAll(v), err
}

func (v *VectorPutAll) validate() error { return (*VectorPutBatch)(v).validate() }
func (v *VectorPutAll) size() int       { return (*VectorPutBatch)(v).size() }

// InItem returns a copy of f whose message names the item of a VectorPutAll that caused it.
func InItem(f *fault.Error, index int) *fault.Error {
	named := *f
	named.Message = fmt.Sprintf("items[%d]: %s", index, f.Message)
	return &named
}

// VectorDeleteBatch removes several points independently. Layout: kind, collection, number of ids, ids.
type VectorDeleteBatch struct {
	Collection []byte
	IDs        [][]byte
}

// Append appends the encoded record to dst.
func (v *VectorDeleteBatch) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, byte(KindVectorDeleteBatch)), v.Collection)
	dst = AppendUint(dst, uint64(len(v.IDs)))
	for _, id := range v.IDs {
		dst = AppendBytes(dst, id)
	}
	return dst
}

// DecodeVectorDeleteBatch parses a record of KindVectorDeleteBatch. Collection
// and IDs are slices of rec.
func DecodeVectorDeleteBatch(rec []byte) (VectorDeleteBatch, error) {
	r := Reader{b: rec}
	expectKind(&r, KindVectorDeleteBatch)
	v := VectorDeleteBatch{Collection: r.collection("vector delete batch collection")}
	n := r.operations("vector delete batch ids")
	v.IDs = make([][]byte, 0, n)
	for i := 0; i < n && r.err == nil; i++ {
		v.IDs = append(v.IDs, r.Bytes("vector delete batch id"))
	}
	return v, r.Done("vector delete batch")
}

func (v *VectorDeleteBatch) validate() error {
	if err := cmp.Or(checkBatch(len(v.IDs)), checkCollection(v.Collection)); err != nil {
		return err
	}
	for i, id := range v.IDs {
		if err := checkID(id); err != nil {
			return fault.InOperation(err, i)
		}
	}
	return nil
}

func (v *VectorDeleteBatch) size() int {
	size := overhead + len(v.Collection)
	for _, id := range v.IDs {
		size += overhead + len(id)
	}
	return size
}
