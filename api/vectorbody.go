package api

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"math"
	"net/http"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// vectors holds the vectors of a request body. Usually, a body is parsed in two parts:
// appendFloats parses the arrays of numbers, and parseJSON the rest, with empty arrays
// in their place. The rest is valid exactly if the body is. If it is not, or the body
// has an unusual form, the original body is parsed, so that errors are the same in both
// cases.
type vectors struct {
	extracted bool   // all vectors were taken out of the body
	rest      []byte // the body without them
	ends      []int  // end of each vector in values
	next      int    // index of the next vector to return
	values    []byte // of all vectors, as float32 in little endian
}

// vectorPath says where a body has its vectors.
type vectorPath int

const (
	inPoint      vectorPath = iota // member vector of an object
	inItems                        // member vector of the objects in items
	inOperations                   // member vector of the objects in operations
	inSearches                     // member vector of the objects in searches
)

// readVectors is readJSON for a body with vectors. It sets rw.vectors.
func (rw *response) readVectors(r *http.Request, at vectorPath) ([]byte, error) {
	if err := checkContentType(r.Header); err != nil {
		return nil, err
	}
	if err := rw.readBody(r); err != nil {
		return nil, err
	}
	body, err := rw.vectors.parse(skipMark(rw.in), at, rw.server.cfg.MaxVectorDim)
	if err != nil {
		return nil, err
	}
	return body, rw.checkMembers(body)
}

// parse is parseJSON for a body with vectors of up to maxDim values.
func (v *vectors) parse(body []byte, at vectorPath, maxDim int) ([]byte, error) {
	*v = vectors{rest: v.rest[:0], ends: v.ends[:0], values: v.values[:0]}
	l := extractor{vectors: v, body: body, maxDim: maxDim}
	if l.extract(at) {
		if parsed, err := parseJSON(v.rest); err == nil {
			v.extracted = true
			return parsed, nil
		}
	}
	v.values = v.values[:0]
	return parseJSON(body)
}

// array returns the values of a member named vector. It must be called for all of them
// in the order of the body. If it is not an array of numbers, the error is
// fault.Unprocessable.
func (v *vectors) array(member value, maxDim int) ([]byte, error) {
	if !v.extracted {
		return v.parseArray(member, maxDim)
	}
	start := 0
	if v.next > 0 {
		start = v.ends[v.next-1]
	}
	end := v.ends[v.next]
	v.next++
	return v.values[start:end:end], nil
}

// skip skips a member named vector that is not needed.
func (v *vectors) skip() {
	if v.extracted {
		v.next++
	}
}

// parseArray parses an array slowly, with exact errors.
func (v *vectors) parseArray(member value, maxDim int) ([]byte, error) {
	if member.raw[0] != '[' {
		return nil, unprocessable("vector must be an array of numbers, not %s", clip(member.raw))
	}
	var refused error
	start, n := len(v.values), 0
	for array := (scanner{b: member.raw}); array.next(); n++ {
		number := array.value().raw
		if number[0] != '-' && !isDigit(number[0]) {
			return nil, unprocessable("vector must hold numbers only, not %s", clip(number))
		}
		if n >= maxDim || refused != nil {
			continue
		}
		f, err := strconv.ParseFloat(string(number), 32)
		if err != nil {
			refused = fault.New(fault.InvalidArgument, "vector has a number beyond the range of 32-bit floats: %s", clip(number))
		}
		v.values = binary.LittleEndian.AppendUint32(v.values, math.Float32bits(float32(f)))
	}
	if n > maxDim {
		return nil, vectorTooLarge(n, maxDim)
	}
	return v.values[start:len(v.values):len(v.values)], refused
}

// base64 returns the values of a member named vector_b64.
func (v *vectors) base64(member value, maxDim int) ([]byte, error) {
	text, err := member.text("vector_b64")
	if err != nil {
		return nil, err
	}
	encoding := base64.StdEncoding
	if len(text)%4 != 0 {
		encoding = base64.RawStdEncoding
	}
	if n := encoding.DecodedLen(len(text)) / 4; n > maxDim {
		return nil, vectorTooLarge(n, maxDim)
	}
	start := len(v.values)
	values, err := encoding.AppendDecode(v.values, text)
	if err != nil || bytes.ContainsAny(text, "\r\n") {
		return nil, fault.New(fault.InvalidArgument, "vector_b64 is not base64 in the standard alphabet")
	}
	v.values = values
	values = values[start:len(values):len(values)]
	if len(values)%4 != 0 {
		return nil, fault.New(fault.InvalidArgument, "vector_b64 has %d bytes, which are no 32-bit floats", len(values))
	}
	if !record.FiniteVector(values) {
		return nil, fault.New(fault.InvalidArgument, "vector_b64 has a value that is not finite")
	}
	return values, nil
}

func vectorTooLarge(values, most int) error {
	return fault.New(fault.InvalidArgument, "vector too large: %d values, %s", values, describeLimit(most, "MAX_VECTOR_DIM"))
}

// shrink releases buffers that are too large to keep.
func (v *vectors) shrink() {
	if cap(v.rest) > maxPooled || cap(v.values) > maxPooled || cap(v.ends) > maxPooled/8 {
		*v = vectors{}
	}
}

// extractor copies a body without its vectors. It only checks the syntax as far as
// necessary to find them. Its methods return false to give up.
type extractor struct {
	*vectors
	body   []byte
	i      int
	copied int // the body up to here is in rest
	maxDim int
}

func (l *extractor) extract(at vectorPath) bool {
	if !l.object(at) {
		return false
	}
	l.rest = append(l.rest, l.body[l.copied:]...)
	return true
}

// expect moves past white space and c.
func (l *extractor) expect(c byte) bool {
	l.i = skipSpace(l.body, l.i)
	if l.i == len(l.body) || l.body[l.i] != c {
		return false
	}
	l.i++
	return true
}

// object moves past an object.
func (l *extractor) object(at vectorPath) bool {
	if !l.expect('{') {
		return false
	}
	if l.expect('}') {
		return true
	}
	for {
		name, ok := l.name()
		switch {
		case !ok:
			return false
		case at == inPoint && string(name) == "vector":
			ok = l.vector()
		case at == inItems && string(name) == "items", at == inOperations && string(name) == "operations",
			at == inSearches && string(name) == "searches":
			ok = l.items()
		default:
			ok = l.skip()
		}
		if !ok {
			return false
		}
		if !l.expect(',') {
			return l.expect('}')
		}
	}
}

// name moves past a member's name and the colon. It gives up if the name has an escape.
func (l *extractor) name() ([]byte, bool) {
	if !l.expect('"') {
		return nil, false
	}
	n := bytes.IndexByte(l.body[l.i:], '"')
	if n < 0 {
		return nil, false
	}
	name := l.body[l.i : l.i+n]
	l.i += n + 1
	return name, bytes.IndexByte(name, '\\') < 0 && l.expect(':')
}

// vector extracts an array.
func (l *extractor) vector() bool {
	l.i = skipSpace(l.body, l.i)
	values, n := appendFloats(l.values, l.body[l.i:], l.maxDim)
	if n == 0 {
		return false
	}
	l.values = values
	l.ends = append(l.ends, len(values))
	l.rest = append(append(l.rest, l.body[l.copied:l.i]...), "[]"...)
	l.i += n
	l.copied = l.i
	return true
}

// items moves past an array of points or operations.
func (l *extractor) items() bool {
	if !l.expect('[') {
		return false
	}
	if l.expect(']') {
		return true
	}
	for l.object(inPoint) {
		if !l.expect(',') {
			return l.expect(']')
		}
	}
	return false
}

// skip moves past any value.
func (l *extractor) skip() bool {
	l.i = skipSpace(l.body, l.i)
	for depth := 0; l.i < len(l.body); {
		switch c := l.body[l.i]; {
		case c == '"':
			if !l.string() {
				return false
			}
		case c == '{' || c == '[':
			depth++
			l.i++
		case depth > 0 && (c == '}' || c == ']'):
			depth--
			l.i++
		case depth > 0:
			l.i++
			continue
		default:
			return l.scalar()
		}
		if depth == 0 {
			return true
		}
	}
	return false
}

// scalar moves past a number, true, false or null.
func (l *extractor) scalar() bool {
	start := l.i
	for l.i < len(l.body) && !endsScalar(l.body[l.i]) {
		l.i++
	}
	return l.i > start
}

// string moves past the string that starts here.
func (l *extractor) string() bool {
	start := l.i
	for {
		n := bytes.IndexByte(l.body[l.i+1:], '"')
		if n < 0 {
			return false
		}
		l.i += n + 1
		back := l.i - 1
		for back > start && l.body[back] == '\\' {
			back--
		}
		if (l.i-back)%2 == 1 {
			l.i++
			return true
		}
	}
}
