package record

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"
)

// SQLType is the storage class of a value. The numbers must not change.
type SQLType uint8

// The storage classes.
const (
	SQLNull    SQLType = 0
	SQLInteger SQLType = 1
	SQLReal    SQLType = 2
	SQLText    SQLType = 3
	SQLBlob    SQLType = 4
)

// SQLValue is a parameter or a value of a row. The zero SQLValue is NULL.
// Layout: type byte, then the integer (zigzag varint), the real (8 bytes,
// little endian) or the bytes of text and blob.
type SQLValue struct {
	Type  SQLType
	Int   int64
	Real  float64 // never NaN, which SQL represents as NULL
	Bytes []byte  // the content of a text or a blob; text in a result need not be valid UTF-8
}

// Append appends the encoded value to dst.
func (v SQLValue) Append(dst []byte) []byte {
	if v.Type == SQLReal && math.IsNaN(v.Real) {
		return append(dst, byte(SQLNull))
	}
	dst = append(dst, byte(v.Type))
	switch v.Type {
	case SQLInteger:
		dst = appendInt(dst, v.Int)
	case SQLReal:
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(v.Real))
	case SQLText, SQLBlob:
		dst = AppendBytes(dst, v.Bytes)
	}
	return dst
}

// Size returns the number of bytes that Append appends.
func (v SQLValue) Size() int {
	switch {
	case v.Type == SQLInteger:
		return 1 + sizeOfUint(zigzag(v.Int))
	case v.Type == SQLReal && !math.IsNaN(v.Real):
		return 1 + 8
	case v.Type == SQLText || v.Type == SQLBlob:
		return 1 + sizeOfBytes(v.Bytes)
	}
	return 1
}

// SQLValue reads a value. Its bytes are a slice of the input.
func (r *Reader) SQLValue(what string) SQLValue {
	v := SQLValue{Type: SQLType(r.Byte(what))}
	switch v.Type {
	case SQLNull:
	case SQLInteger:
		v.Int = r.int(what)
	case SQLReal:
		if len(r.b) < 8 {
			r.fail(what)
			return SQLValue{}
		}
		v.Real = math.Float64frombits(binary.LittleEndian.Uint64(r.b))
		r.b = r.b[8:]
		if math.IsNaN(v.Real) {
			r.fail(what)
		}
	case SQLText, SQLBlob:
		v.Bytes = r.Bytes(what)
	default:
		r.fail(what)
	}
	return v
}

// appendInt appends a signed number (zigzag varint).
func appendInt(dst []byte, v int64) []byte { return AppendUint(dst, zigzag(v)) }

func zigzag(v int64) uint64 { return uint64(v)<<1 ^ uint64(v>>63) }

func (r *Reader) int(what string) int64 {
	u := r.Uint(what)
	return int64(u>>1) ^ -int64(u&1)
}

// SQLParams is a list of positional parameters. It keeps the values encoded, because an SQLValue can be 48 times as large
// as its encoding. The zero SQLParams is an empty list.
type SQLParams struct {
	count   int
	encoded []byte
}

// NewSQLParams returns a list with copies of the given values.
func NewSQLParams(values ...SQLValue) SQLParams { return CollectSQLParams(slices.Values(values)) }

// CollectSQLParams is like NewSQLParams for a sequence, over which it iterates twice.
func CollectSQLParams(values iter.Seq[SQLValue]) (p SQLParams) {
	p.encoded = slices.Grow(p.encoded, SizeOfSQLValues(values))
	for v := range values {
		p.Add(v)
	}
	return p
}

// SizeOfSQLValues returns the number of bytes that the values take in an SQLParams.
func SizeOfSQLValues(values iter.Seq[SQLValue]) (size int) {
	for v := range values {
		size += v.Size()
	}
	return size
}

// Add appends a copy of v to the list.
func (p *SQLParams) Add(v SQLValue) {
	p.encoded = v.Append(p.encoded)
	p.count++
}

// Len returns the number of values.
func (p SQLParams) Len() int { return p.count }

// Size returns the number of bytes that the values take, both in memory and in the log.
func (p SQLParams) Size() int { return len(p.encoded) }

// All yields the values in order. The caller must not modify their bytes.
func (p SQLParams) All(yield func(SQLValue) bool) {
	r := Reader{b: p.encoded}
	for range p.count {
		if !yield(r.SQLValue("sql param")) {
			return
		}
	}
}

// sqlParams reads and validates a list of parameters, which is a slice of the input.
func (r *Reader) sqlParams() SQLParams {
	count := r.Count("sql params")
	start := r.b
	for i := 0; i < count && r.err == nil; i++ {
		r.SQLValue("sql param")
	}
	if count == 0 || r.err != nil {
		return SQLParams{}
	}
	return SQLParams{count: count, encoded: r.since(start)}
}
