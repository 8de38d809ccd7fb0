package api

import (
	"encoding/json/jsontext"
	"errors"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Points and searches are decoded field by field instead of with json.Unmarshal, because decoding must
// continue after an invalid value. The refusal type explains why.

// refusal remembers the first invalid value in a JSON object. Decoding continues after such a value,
// because errors about the structure of the body take precedence, and because other points of a batch may
// be valid.
type refusal struct{ refused *fault.Error }

// postpone saves err for later and returns nil if err is about an invalid value. It returns any other
// error, such as a structural error, unchanged.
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

// err returns the error that r.postpone has saved, or nil if there is none.
func (r *refusal) err() error {
	if r.refused == nil {
		return nil
	}
	return r.refused
}

// vectorMember holds the vector from the JSON field "vector" or "vector_b64".
type vectorMember struct {
	values  []byte // the vector as little-endian float32
	present bool
}

// decode decodes the value v of a JSON field. The field's name must be "vector" or "vector_b64".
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

// point is a vector with its id and metadata, as decoded from a request.
type point struct {
	refusal
	id      wire.Text
	vector  vectorMember
	meta    []byte // the metadata in compact JSON, or empty for null
	hasMeta bool   // whether the "meta" field is present, even if it is null
	patch   []byte // a merge patch for the metadata in compact JSON, if any
	ttl     wire.OptionalUint
}

// pointShape returns the known JSON fields of a point, preceded by any additional field names given.
func pointShape(others ...string) *wire.Shape {
	return wire.NewShape(append(others, "id", "vector", "vector_b64", "meta", "ttl_ms")...)
}

// pointBatchShape returns the known JSON fields of a batch of points, preceded by any additional field
// names given.
func pointBatchShape(others ...string) *wire.Shape {
	return wire.NewShape(append(others, "items")...).With("items", pointShape())
}

// updateShape returns the known JSON fields of a point update, preceded by any additional field names
// given.
func updateShape(others ...string) *wire.Shape {
	return wire.NewShape(append(others, "id", "vector", "vector_b64", "meta", "meta_patch")...)
}

// update returns the log record that updates the point. The record carries this node's size limit, so that
// all nodes enforce the same limit when they apply it.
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

// decodeUpdate is like decodePoint, but rejects an update that has both "meta" and "meta_patch".
func decodeUpdate(object jsontext.Value, what string, vectors *vectors, l *limits) (point, error) {
	p, err := decodePoint(object, what, vectors, l)
	if err == nil && p.hasMeta && p.patch != nil {
		err = p.postpone(fault.New(fault.InvalidArgument, "meta and meta_patch exclude each other"))
	}
	return p, err
}

// decodeFullPoint is like decodePoint, but requires a vector and rejects "meta_patch".
func decodeFullPoint(object jsontext.Value, what string, vectors *vectors, l *limits) (point, error) {
	p, err := decodePoint(object, what, vectors, l)
	switch {
	case err != nil:
	case p.patch != nil: // If meta_patch were ignored, the write would erase the metadata.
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

// decodeVectorBatch calls decode for each element of the array in the named field of body. The elements are
// points, ids or searches.
func decodeVectorBatch[T any](
	body jsontext.Value, name string, l *limits, decode func(jsontext.Value) (T, error),
) ([]T, error) {
	if err := wire.CheckObject(body, "the body"); err != nil {
		return nil, err
	}
	return wire.DecodeList(wire.Lookup(body, name), name, l.vectorBatch, decode)
}

// pointResult is the JSON form of a point in a response.
type pointResult struct {
	ID        string     `json:"id"`
	Vector    floatArray `json:"vector,omitzero"`
	Meta      wire.Raw   `json:"meta"`
	ExpiresAt int64      `json:"expires_at_ms,omitzero"`
}

func newPointResult(p *vector.Point) *pointResult {
	return &pointResult{p.ID, p.Vector, wire.Raw(p.Meta), int64(p.ExpiresAt)}
}

// floatArray is a vector whose numbers are formatted in the same way as in the event stream.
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
