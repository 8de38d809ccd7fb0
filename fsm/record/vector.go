package record

import (
	"cmp"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Metric is how vectors of a collection are compared. The numbers must not change.
type Metric uint8

// The supported similarity metrics.
const (
	Cosine    Metric = 1
	Dot       Metric = 2
	Euclidean Metric = 3
)

// String returns the name of the metric in the API.
func (m Metric) String() string {
	switch m {
	case Cosine:
		return "cosine"
	case Dot:
		return "dot"
	case Euclidean:
		return "euclidean"
	}
	return ""
}

// ParseMetric returns the metric with this name.
func ParseMetric(name string) (Metric, bool) {
	for _, m := range []Metric{Cosine, Dot, Euclidean} {
		if m.String() == name {
			return m, true
		}
	}
	return 0, false
}

// MaxDim is the maximum dimension of a vector. It is part of the format; settings can
// only lower it.
const MaxDim = 65536

// A vector record fails to decode if its collection name is invalid, or if a vector is not finite or does
// not have between 1 and MaxDim dimensions. A node stops at a record that it cannot decode, so Validate
// checks these conditions before the record is proposed. Append checks nothing.

// Flag bits of VectorPut.
const (
	flagAdd      = 1 << 0
	flagPointTTL = 1 << 1
)

// VectorCreate creates a collection. Layout: kind, collection, dim, metric byte.
type VectorCreate struct {
	Collection []byte
	Dim        uint64
	Metric     Metric
}

// Append appends the encoded record to dst.
func (v *VectorCreate) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, byte(KindVectorCreate)), v.Collection)
	dst = AppendUint(dst, v.Dim)
	return append(dst, byte(v.Metric))
}

// DecodeVectorCreate parses a record of KindVectorCreate. Collection is a
// slice of rec.
func DecodeVectorCreate(rec []byte) (VectorCreate, error) {
	r := Reader{b: rec}
	expectKind(&r, KindVectorCreate)
	var v VectorCreate
	v.Collection = r.collection("vector create collection")
	v.Dim = r.dim("vector create dim")
	v.Metric = r.metric("vector create metric")
	return v, r.Done("vector create")
}

func (v *VectorCreate) validate() error {
	switch err := checkCollection(v.Collection); {
	case err != nil:
		return err
	case v.Dim == 0 || v.Dim > MaxDim:
		return fault.New(fault.InvalidArgument, "invalid dim: %d, it must be from 1 to %d", v.Dim, MaxDim)
	case v.Metric.String() == "":
		return fault.New(fault.InvalidArgument, "unknown metric %d", v.Metric)
	}
	return nil
}

func (v *VectorCreate) size() int { return overhead + len(v.Collection) }

func formatOfVectorCreate(rec []byte) uint64 {
	if Metric(rec[len(rec)-1]) == Euclidean {
		return 7
	}
	return 0
}

// VectorDrop removes a collection with all its points. Layout: kind, collection.
type VectorDrop struct{ Collection []byte }

// Append appends the encoded record to dst.
func (v *VectorDrop) Append(dst []byte) []byte {
	return AppendBytes(append(dst, byte(KindVectorDrop)), v.Collection)
}

// DecodeVectorDrop parses a record of KindVectorDrop. Collection is a slice of
// rec.
func DecodeVectorDrop(rec []byte) (VectorDrop, error) {
	r := Reader{b: rec}
	expectKind(&r, KindVectorDrop)
	v := VectorDrop{Collection: r.collection("vector drop collection")}
	return v, r.Done("vector drop")
}

func (v *VectorDrop) validate() error { return checkCollection(v.Collection) }
func (v *VectorDrop) size() int       { return overhead + len(v.Collection) }

// VectorPut writes a point. With Add, the id must not exist. Layout: kind, flags,
// collection, id, vector, meta, [ttl].
type VectorPut struct {
	Collection []byte // empty if the put is an item of a batch
	ID         []byte
	Vector     []byte // float32, little endian
	Meta       []byte // compact JSON; empty means null
	Add        bool
	TTL        Optional // the time to live in ms, counted from when the entry was written
}

// Append appends the encoded record to dst.
func (v *VectorPut) Append(dst []byte) []byte {
	var flags byte
	if v.Add {
		flags |= flagAdd
	}
	if v.TTL.Set {
		flags |= flagPointTTL
	}
	dst = append(dst, byte(KindVectorPut), flags)
	dst = AppendBytes(dst, v.Collection)
	return v.appendTTL(v.appendPoint(dst))
}

func (v *VectorPut) appendTTL(dst []byte) []byte {
	if v.TTL.Set {
		dst = AppendUint(dst, v.TTL.Value)
	}
	return dst
}

func (v *VectorPut) appendPoint(dst []byte) []byte {
	dst = AppendBytes(dst, v.ID)
	dst = AppendBytes(dst, v.Vector)
	return appendMeta(dst, v.Meta)
}

// DecodeVectorPut parses a record of KindVectorPut. Its byte slices are slices
// of rec.
func DecodeVectorPut(rec []byte) (VectorPut, error) {
	r := Reader{b: rec}
	expectKind(&r, KindVectorPut)
	flags := r.flags(flagAdd|flagPointTTL, "vector put flags")
	collection := r.collection("vector put collection")
	v := r.point()
	v.Collection, v.Add = collection, flags&flagAdd != 0
	v.TTL = r.optional(flags, flagPointTTL, "vector put ttl")
	return v, r.Done("vector put")
}

func (v *VectorPut) validate() error {
	return cmp.Or(checkCollection(v.Collection), checkID(v.ID), checkVector(v.Vector))
}

func (v *VectorPut) size() int {
	return overhead + len(v.Collection) + len(v.ID) + len(v.Vector) + len(v.Meta)
}

func formatOfVectorPut(rec []byte) uint64 {
	if hasFlag(rec, flagPointTTL) {
		return 4
	}
	return 0
}

// point reads what VectorPut.appendPoint wrote.
func (r *Reader) point() VectorPut {
	var v VectorPut
	v.ID = r.Bytes("vector put id")
	v.Vector = r.vector("vector put vector")
	v.Meta = r.meta("vector put meta")
	return v
}

// VectorDelete removes a point. Layout: kind, collection, id.
type VectorDelete struct{ Collection, ID []byte }

// Append appends the encoded record to dst.
func (v *VectorDelete) Append(dst []byte) []byte {
	dst = AppendBytes(append(dst, byte(KindVectorDelete)), v.Collection)
	return AppendBytes(dst, v.ID)
}

// DecodeVectorDelete parses a record of KindVectorDelete. Collection and ID
// are slices of rec.
func DecodeVectorDelete(rec []byte) (VectorDelete, error) {
	r := Reader{b: rec}
	expectKind(&r, KindVectorDelete)
	var v VectorDelete
	v.Collection = r.collection("vector delete collection")
	v.ID = r.Bytes("vector delete id")
	return v, r.Done("vector delete")
}

func (v *VectorDelete) validate() error { return cmp.Or(checkCollection(v.Collection), checkID(v.ID)) }
func (v *VectorDelete) size() int       { return overhead + len(v.Collection) + len(v.ID) }

// VectorDeleteMatching deletes the points of a collection whose metadata matches a filter. It has the same
// fields, limits and layout as DocDelete.
type VectorDeleteMatching DocDelete

// Append appends the encoded record to dst.
func (v *VectorDeleteMatching) Append(dst []byte) []byte {
	return (*DocDelete)(v).append(dst, KindVectorDeleteMatching)
}

func (v *VectorDeleteMatching) validate() error { return (*DocDelete)(v).validate() }
func (v *VectorDeleteMatching) size() int       { return (*DocDelete)(v).size() }

// VectorVacuum requests that every node remove the dead rows of a collection. It has no
// visible effect and no event. Layout: kind, collection.
type VectorVacuum struct{ Collection []byte }

// Append appends the encoded record to dst.
func (v *VectorVacuum) Append(dst []byte) []byte {
	return AppendBytes(append(dst, byte(KindVectorVacuum)), v.Collection)
}

// DecodeVectorVacuum parses a record of KindVectorVacuum. Collection is a
// slice of rec.
func DecodeVectorVacuum(rec []byte) (VectorVacuum, error) {
	r := Reader{b: rec}
	expectKind(&r, KindVectorVacuum)
	v := VectorVacuum{Collection: r.collection("vector vacuum collection")}
	return v, r.Done("vector vacuum")
}

func (v *VectorVacuum) validate() error { return checkCollection(v.Collection) }
func (v *VectorVacuum) size() int       { return overhead + len(v.Collection) }

// collection reads the name of a collection, which must be valid as a directory name.
func (r *Reader) collection(what string) []byte {
	b := r.Bytes(what)
	if r.err == nil && !CollectionName(b) {
		r.fail(what)
		return nil
	}
	return b
}

func (r *Reader) dim(what string) uint64 {
	d := r.Uint(what)
	if r.err == nil && (d == 0 || d > MaxDim) {
		r.fail(what)
		return 0
	}
	return d
}

func (r *Reader) metric(what string) Metric {
	m := Metric(r.Byte(what))
	if r.err == nil && m.String() == "" {
		r.fail(what)
		return 0
	}
	return m
}

// vector reads a vector with at least one value. NaN and infinity are errors, because
// they cannot be ranked.
func (r *Reader) vector(what string) []byte {
	b := r.Bytes(what)
	if r.err == nil && (len(b) == 0 || len(b) > 4*MaxDim || !FiniteVector(b)) {
		r.fail(what)
		return nil
	}
	return b
}

// null is the JSON of absent metadata. It is encoded as an empty byte string.
const null = "null"

func appendMeta(dst, meta []byte) []byte {
	if string(meta) == null {
		meta = nil
	}
	return AppendBytes(dst, meta)
}

// meta reads the metadata of a point. It returns nil if the metadata is null.
func (r *Reader) meta(what string) []byte {
	b := r.Bytes(what)
	if string(b) == null {
		r.fail(what)
	}
	if r.err != nil || len(b) == 0 {
		return nil
	}
	return b
}
