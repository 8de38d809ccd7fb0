package api

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json/jsontext"
	"math"
	"strconv"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// vectors decodes the vectors of a request body. On the fast path, wire.AppendFloats parses the arrays of
// numbers, and jsontext parses a copy of the body in which each array is replaced by its index. The copy is
// valid JSON if and only if the body is. If the copy is invalid, or the body has an unusual form, the
// original body is parsed instead, so that errors do not depend on the path taken.
type vectors struct {
	maxDim    int
	extracted bool   // whether the fast path has extracted all vectors from the body
	rest      []byte // the body, with each vector replaced by its index
	// ends[i] is the offset in the values slice at which vector i ends.
	ends   []int
	values []byte // the concatenated arrays of numbers, as little-endian float32
}

// parse validates body with check, which is wire.Parse or a stricter function, and returns the JSON value
// to decode. The body may contain vectors of up to maxDim values.
//
// If list is empty, the vector is the top-level "vector" field. Otherwise list names an array of objects
// that each may have a "vector" field. The operations of a transaction may also have vectors in their
// "items".
func (v *vectors) parse(
	body []byte, list string, maxDim int, check func([]byte) (jsontext.Value, error),
) (jsontext.Value, error) {
	*v = vectors{maxDim: maxDim, rest: v.rest[:0], ends: v.ends[:0], values: v.values[:0]}
	x := extractor{vectors: v, body: body}
	if text, ok := x.extract(list); ok {
		if parsed, err := check(text); err == nil {
			v.extracted = true
			return parsed, nil
		}
	}
	v.values = v.values[:0]
	return check(body)
}

// array returns the numbers of a "vector" field as little-endian float32. If the field is not an array of
// numbers, the error is fault.Unprocessable.
func (v *vectors) array(member jsontext.Value) ([]byte, error) {
	if !v.extracted {
		return v.parseArray(member)
	}
	i, _ := strconv.Atoi(string(member)) // The extractor has replaced the array with its index.
	start, end := 0, v.ends[i]
	if i > 0 {
		start = v.ends[i-1]
	}
	return v.values[start:end:end], nil
}

// parseArray is the slow path of array. It reports precisely what is wrong with an invalid vector.
func (v *vectors) parseArray(member jsontext.Value) ([]byte, error) {
	if member.Kind() != '[' {
		return nil, wire.Unprocessable("vector must be an array of numbers, not %s", wire.Clip(member))
	}
	var refused error
	start, n := len(v.values), 0
	for number := range wire.Elements(member) {
		if number.Kind() != '0' {
			return nil, wire.Unprocessable("vector must hold numbers only, not %s", wire.Clip(number))
		}
		n++
		if n > v.maxDim || refused != nil {
			continue
		}
		f, err := strconv.ParseFloat(string(number), 32)
		if err != nil {
			refused = fault.New(fault.InvalidArgument,
				"vector has a number beyond the range of 32-bit floats: %s", wire.Clip(number))
		}
		v.values = binary.LittleEndian.AppendUint32(v.values, math.Float32bits(float32(f)))
	}
	if n > v.maxDim {
		return nil, errVectorTooLarge(n, v.maxDim)
	}
	return v.values[start:len(v.values):len(v.values)], refused
}

// base64 returns the numbers of a "vector_b64" field as little-endian float32.
func (v *vectors) base64(member jsontext.Value) ([]byte, error) {
	if member.Kind() != '"' {
		return nil, wire.MustBe("a string", member)
	}
	text := wire.Unquote(member)
	encoding := base64.StdEncoding
	if len(text)%4 != 0 {
		encoding = base64.RawStdEncoding
	}
	if n := encoding.DecodedLen(len(text)) / 4; n > v.maxDim {
		return nil, errVectorTooLarge(n, v.maxDim)
	}
	values, err := encoding.AppendDecode(make([]byte, 0, encoding.DecodedLen(len(text))), text)
	if err != nil || bytes.IndexByte(text, '\r') >= 0 || bytes.IndexByte(text, '\n') >= 0 {
		return nil, fault.New(fault.InvalidArgument, "vector_b64 is not base64 in the standard alphabet")
	}
	if len(values)%4 != 0 {
		return nil, fault.New(fault.InvalidArgument,
			"vector_b64 has %d bytes, which is not a whole number of 32-bit floats", len(values))
	}
	if !record.FiniteVector(values) {
		return nil, fault.New(fault.InvalidArgument, "vector_b64 has a value that is not finite")
	}
	return values, nil
}

func errVectorTooLarge(values, maxDim int) error {
	return fault.New(fault.InvalidArgument,
		"vector too large: %d values, %s", values, wire.Limit{Max: maxDim, Setting: "MAX_VECTOR_DIM"})
}

// recycle returns a new decoder that reuses the buffers of v, unless the buffers are too large to keep.
func (v *vectors) recycle() vectors {
	if cap(v.rest) > maxPooled || cap(v.values) > maxPooled || cap(v.ends) > maxPooled/8 {
		return vectors{}
	}
	return vectors{rest: v.rest, ends: v.ends, values: v.values}
}

// extractor copies a request body and replaces each vector with its index. It checks the syntax only as far
// as is necessary to find the vectors. Its methods return false to fall back to the slow path.
type extractor struct {
	*vectors
	body []byte
	i    int
	// body[:copied] has already been appended to vectors.rest, with each vector replaced by its index.
	copied int
}

// extract returns the body with each vector replaced by its index.
func (x *extractor) extract(list string) (text []byte, ok bool) {
	if !x.object(list == "", list) {
		return nil, false
	}
	if x.copied == 0 {
		return x.body, true
	}
	x.rest = append(x.rest, x.body[x.copied:]...)
	return x.rest, true
}

// expect skips white space, and consumes the next byte if it is c. It reports whether it did.
func (x *extractor) expect(c byte) bool {
	x.i = wire.SkipSpace(x.body, x.i)
	if x.i == len(x.body) || x.body[x.i] != c {
		return false
	}
	x.i++
	return true
}

// object consumes a JSON object. If hasVector is true, it extracts the "vector" field. If list is not
// empty, it extracts the vectors from the array field of that name.
func (x *extractor) object(hasVector bool, list string) bool {
	if !x.expect('{') {
		return false
	}
	if x.expect('}') {
		return true
	}
	for {
		name, ok := x.name()
		switch {
		case !ok:
			return false
		case hasVector && string(name) == "vector":
			ok = x.vector()
		case list != "" && string(name) == list:
			ok = x.items(list)
		default:
			ok = x.skip()
		}
		if !ok {
			return false
		}
		if !x.expect(',') {
			return x.expect('}')
		}
	}
}

// name consumes a field name and the colon after it. It returns false if the name contains an escape
// sequence.
func (x *extractor) name() ([]byte, bool) {
	if !x.expect('"') {
		return nil, false
	}
	n := bytes.IndexByte(x.body[x.i:], '"')
	if n < 0 {
		return nil, false
	}
	name := x.body[x.i : x.i+n]
	x.i += n + 1
	return name, bytes.IndexByte(name, '\\') < 0 && x.expect(':')
}

// vector parses an array of numbers into x.values, and writes the vector's index to x.rest in its place.
func (x *extractor) vector() bool {
	x.i = wire.SkipSpace(x.body, x.i)
	values, n := wire.AppendFloats(x.values, x.body[x.i:], x.maxDim)
	if n == 0 || len(x.ends) == record.MaxBatch {
		return false
	}
	x.values = values
	x.rest = strconv.AppendInt(append(x.rest, x.body[x.copied:x.i]...), int64(len(x.ends)), 10)
	x.ends = append(x.ends, len(values))
	x.i += n
	x.copied = x.i
	return true
}

// items consumes an array of objects and extracts their vectors. list is the name of the field that holds
// the array.
func (x *extractor) items(list string) bool {
	nested := ""
	if list == "operations" {
		nested = "items"
	}
	if !x.expect('[') {
		return false
	}
	if x.expect(']') {
		return true
	}
	for x.object(true, nested) {
		if !x.expect(',') {
			return x.expect(']')
		}
	}
	return false
}

// skip consumes any JSON value.
func (x *extractor) skip() bool {
	x.i = wire.SkipSpace(x.body, x.i)
	value := wire.LeadingValue(x.body[x.i:])
	x.i += len(value)
	return value != nil
}
