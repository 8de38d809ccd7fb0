package api

import (
	"errors"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Points and searches are decoded member by member instead of into structs, because an
// invalid value must not end the decoding; see refusal.

// refusal is the first error about a value of an object. It does not end the decoding,
// because errors about the structure of the body take precedence, and because other
// points of a batch may be valid.
type refusal struct{ refused *fault.Error }

// postpone records an error about a value and returns nil. It returns errors about the
// structure.
func (r *refusal) postpone(err error) error {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok || f.Code == fault.Unprocessable {
		return err
	}
	if r.refused == nil {
		r.refused = f
	}
	return nil
}

// err returns the postponed error.
func (r *refusal) err() error {
	if r.refused == nil {
		return nil
	}
	return r.refused
}

// vectorMember is the vector of an object, from its member vector or vector_b64.
type vectorMember struct {
	values  []byte // as float32 in little endian
	present bool
}

// decode decodes one of the two members.
func (m *vectorMember) decode(name []byte, v jsontext.Value, vectors *vectors) (err error) {
	if wire.IsNull(v) {
		return nil
	}
	twice := m.present
	m.present = true
	if string(name) == "vector" {
		m.values, err = vectors.array(v)
	} else {
		m.values, err = vectors.base64(v)
	}
	if err == nil && twice {
		err = fault.New(fault.InvalidArgument, "vector and vector_b64 exclude each other")
	}
	return err
}

// point is a point in a request.
type point struct {
	refusal
	id      wire.Text
	vector  vectorMember
	meta    []byte // compact; empty = null
	hasMeta bool   // meta is set, perhaps to null
	patch   []byte // compact merge patch for meta; empty = none
	ttl     wire.OptionalUint
}

// pointShape returns the shape of a point, after some other members.
func pointShape(others ...string) *wire.Shape {
	return wire.NewShape(append(others, "id", "vector", "vector_b64", "meta", "ttl_ms")...)
}

// pointBatchShape returns the shape of a batch of points, after some other members.
func pointBatchShape(others ...string) *wire.Shape {
	return wire.NewShape(append(others, "items")...).With("items", pointShape())
}

// updateShape returns the shape of an update, after some other members.
func updateShape(others ...string) *wire.Shape {
	return wire.NewShape(append(others, "id", "vector", "vector_b64", "meta", "meta_patch")...)
}

// update returns the record of an update. It contains this node's size limit, so that all
// nodes decide alike.
func (p *point) update(collection []byte, l *limits) record.VectorPatch {
	u := record.VectorUpdate{
		Collection: collection, ID: p.id,
		Vector: p.vector.values, Meta: p.meta, SetMeta: p.hasMeta,
	}
	return record.VectorPatch{VectorUpdate: u, Patch: p.patch, MaxBytes: uint64(l.json.Max)}
}

func (p *point) record() record.VectorPut {
	return record.VectorPut{ID: p.id, Vector: p.vector.values, Meta: p.meta, TTL: p.ttl.Optional}
}

// decodePoint decodes an object with an id, and optionally a vector and metadata.
func decodePoint(object jsontext.Value, what string, vectors *vectors, l *limits) (p point, err error) {
	if err := wire.CheckObject(object, what); err != nil {
		return p, err
	}
	for name, v := range wire.Members(object) {
		var err error
		switch string(name) {
		case "id":
			err = p.id.UnmarshalJSON(v)
		case "vector", "vector_b64":
			err = p.vector.decode(name, v, vectors)
		case "meta":
			p.hasMeta = true
			if !wire.IsNull(v) {
				p.meta, err = wire.DecodeStored(v, "meta", l.json)
			}
		case "meta_patch":
			if isJSONPatch(v) {
				err = errJSONPatch
			} else if !wire.IsNull(v) {
				p.patch, err = wire.DecodeStored(v, "meta_patch", l.json)
			}
		case "ttl_ms":
			err = p.ttl.UnmarshalJSON(v)
		}
		if err := p.postpone(wire.NameError(err, name)); err != nil {
			return p, err
		}
	}
	if p.id == nil {
		return p, wire.ErrMissing("id")
	}
	err = l.checkID(string(p.id))
	if err == nil && p.vector.present && len(p.vector.values) == 0 {
		err = fault.New(fault.DimMismatch, "vector has 0 values, every collection needs at least 1")
	}
	err = p.postpone(err)
	return p, err
}

// decodeUpdate is decodePoint for the changes to a point.
func decodeUpdate(object jsontext.Value, what string, vectors *vectors, l *limits) (point, error) {
	p, err := decodePoint(object, what, vectors, l)
	if err == nil && p.hasMeta && p.patch != nil {
		err = p.postpone(fault.New(fault.InvalidArgument, "meta and meta_patch exclude each other"))
	}
	return p, err
}

// decodeFullPoint is decodePoint for a point that must have a vector.
func decodeFullPoint(object jsontext.Value, what string, vectors *vectors, l *limits) (point, error) {
	p, err := decodePoint(object, what, vectors, l)
	switch {
	case err != nil:
	case p.patch != nil: // to ignore it would erase the metadata
		err = p.postpone(fault.New(fault.InvalidArgument, "meta_patch has no effect here: it belongs to an update"))
	case !p.vector.present:
		err = wire.ErrMissing("vector")
	}
	return p, err
}

// readPoint reads a body that is a single, valid point.
func readPoint(
	r *request, l *limits, decode func(jsontext.Value, string, *vectors, *limits) (point, error),
) (point, error) {
	body, err := r.readVectors("", l.vectorDim)
	if err != nil {
		return point{}, err
	}
	p, err := decode(body, "the body", &r.vectors, l)
	if err != nil {
		return p, err
	}
	return p, p.err()
}

// decodeVectorBatch decodes a body whose member name is an array of points, ids or searches.
func decodeVectorBatch[T any](
	body jsontext.Value, name string, l *limits, decode func(jsontext.Value) (T, error),
) ([]T, error) {
	if err := wire.CheckObject(body, "the body"); err != nil {
		return nil, err
	}
	return wire.DecodeList(wire.Lookup(body, name), name, l.vectorBatch, decode)
}

// pointResult is a point in a response.
type pointResult struct {
	ID        string     `json:"id"`
	Vector    floatArray `json:"vector,omitzero"`
	Meta      wire.Raw   `json:"meta"`
	ExpiresAt int64      `json:"expires_at_ms,omitzero"`
}

func newPointResult(p *vector.Point) *pointResult {
	return &pointResult{p.ID, p.Vector, wire.Raw(p.Meta), int64(p.ExpiresAt)}
}

// floatArray is a vector whose numbers are encoded as in events.
type floatArray []float32

// MarshalJSONTo implements json.MarshalerTo.
func (a floatArray) MarshalJSONTo(enc *jsontext.Encoder) error {
	b := append(enc.AvailableBuffer(), '[')
	for i, f := range a {
		if i > 0 {
			b = append(b, ',')
		}
		b = record.AppendFloat32(b, f)
	}
	return enc.WriteValue(append(b, ']'))
}
