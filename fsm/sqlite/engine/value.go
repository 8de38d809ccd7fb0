package engine

import (
	"encoding/binary"
	"reflect"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// Arguments are the arguments of a call within the engine. They are valid only during that call.
type Arguments struct {
	h        *Host
	n, array int32
}

// Len returns the number of arguments.
func (a Arguments) Len() int { return int(a.n) }

// At returns the argument with the zero-based index i, without copying its bytes. It returns a text as a blob, and
// omits the trailing zeros of a zeroblob.
func (a Arguments) At(i int) record.SQLValue {
	return a.h.valueAt(a.h.get32(uint32(a.array) + 4*uint32(i)))
}

// valueAt returns the value at the given address, in the form that Arguments.At describes.
func (h *Host) valueAt(value uint32) record.SQLValue {
	v := h.typedValueAt(value)
	if v.Type == record.SQLText {
		v.Type = record.SQLBlob
	}
	return v
}

// typedValueAt is like valueAt, but tells a text from a blob.
func (h *Host) typedValueAt(value uint32) record.SQLValue {
	switch sqlite3.Datatype(h.env.Xsqlite3_value_type(int32(value))) {
	case sqlite3.INTEGER:
		return record.SQLValue{Type: record.SQLInteger, Int: h.env.Xsqlite3_value_int64(int32(value))}
	case sqlite3.FLOAT:
		return record.SQLValue{Type: record.SQLReal, Real: h.env.Xsqlite3_value_double(int32(value))}
	case sqlite3.TEXT:
		return record.SQLValue{Type: record.SQLText, Bytes: h.bytesOf(value)}
	case sqlite3.BLOB:
		return record.SQLValue{Type: record.SQLBlob, Bytes: h.bytesOf(value)}
	default:
		return record.SQLValue{}
	}
}

func (h *Host) bytesOf(value uint32) []byte {
	start, length := h.get32(value+valueBytes), h.get32(value+valueLength)
	return h.env.Buf[start : start+length]
}

// ReadColumn sets v to column i of the row that a statement has just returned. A text refers to the memory of the
// engine. ReadColumn has the same effects as the methods of sqlite3.Stmt, but leaves out their checks. It returns false
// if those methods must read the content of v, which is the case for a blob and after a failed allocation.
func (h *Host) ReadColumn(program Program, i int, v *record.SQLValue) bool {
	value := h.get32(program.field(programResult)) + uint32(i)*registerSize
	*v = record.SQLValue{}
	switch sqlite3.Datatype(h.env.Xsqlite3_value_type(int32(value))) {
	case sqlite3.INTEGER:
		v.Type, v.Int = record.SQLInteger, h.env.Xsqlite3_value_int64(int32(value))
	case sqlite3.FLOAT:
		v.Type, v.Real = record.SQLReal, h.env.Xsqlite3_value_double(int32(value))
	case sqlite3.TEXT:
		v.Type = record.SQLText
		start := uint32(h.env.Xsqlite3_value_text(int32(value)))
		if start == 0 {
			return false
		}
		v.Bytes = h.env.Buf[start : start+h.get32(value+valueLength)]
	case sqlite3.BLOB:
		v.Type = record.SQLBlob
		return false
	}
	return true
}

// lengthOf returns the size in bytes of the value at the given address, or 0 for a number.
func (h *Host) lengthOf(value uint32) int {
	flags := binary.LittleEndian.Uint16(h.env.Memory.Buf[value+valueFlags:])
	length := 0
	if flags&(valueText|valueBlob) != 0 {
		length = int(h.get32(value + valueLength))
	}
	if flags&valueWithZeros != 0 {
		length += int(h.get32(value + valueZeros))
	}
	return length
}

// lengthsOf returns the size of the first value, the size of the second value, and the total size of the n
// values at args.
func (h *Host) lengthsOf(n, args int32) (first, second, total int) {
	for i := range uint32(n) {
		length := h.lengthOf(h.get32(uint32(args) + 4*i))
		total += length
		switch i {
		case 0:
			first = length
		case 1:
			second = length
		}
	}
	return first, second, total
}

// resultOf returns the size of a function's result.
func (h *Host) resultOf(ctx int32) int {
	if result := h.get32(uint32(ctx) + contextResult); result != 0 {
		return h.lengthOf(result)
	}
	return 0
}

// accumulatedLength returns the size of the text that group_concat has accumulated.
func (h *Host) accumulatedLength(ctx int32) int {
	if aggregate := h.get32(uint32(ctx) + contextAggregate); aggregate != 0 {
		if text := h.get32(aggregate + valueBytes); text != 0 {
			return int(h.get32(text + accumulatorLength))
		}
	}
	return 0
}

// resultBlob is like ctx.ResultBlob for a blob of n bytes, which fill writes in place. A copy in Go's heap would escape
// the limits on the engine's memory. It uses reflection, because the driver does not export the address of ctx.
func (h *Host) resultBlob(ctx sqlite3.Context, n int64, fill func([]byte)) {
	blob := h.env.New(n)
	fill(h.env.Bytes(blob, n))
	address := reflect.ValueOf(ctx).FieldByName("handle").Uint()
	h.env.Xsqlite3_result_blob_go(int32(address), int32(blob), n)
}
