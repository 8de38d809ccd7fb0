package api

import (
	"encoding/base64"
	"reflect"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// measured is a part of a result that keeps its data in unexported fields.
type measured interface {
	// footprint returns the number of bytes that the data takes.
	footprint() int64
}

// footprint estimates the memory that a result keeps in use while it is sent. It visits the same fields as the JSON
// encoder. Values that the result shares with a store count too, because the store may replace them meanwhile.
func footprint(v reflect.Value) (n int64) {
	switch v.Kind() {
	case reflect.String:
		return int64(v.Len())
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return 0
		}
		return int64(v.Elem().Type().Size()) + footprint(v.Elem())
	case reflect.Slice:
		element := v.Type().Elem()
		n = int64(v.Len()) * int64(element.Size())
		if element.Kind() <= reflect.Complex128 { // Numbers refer to no other memory.
			return n
		}
		for i := range v.Len() {
			n += footprint(v.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			n += footprint(key) + footprint(value)
		}
	case reflect.Struct:
		return structFootprint(v)
	default:
	}
	return n
}

func structFootprint(v reflect.Value) (n int64) {
	if v.CanAddr() && v.CanInterface() {
		if m, ok := reflect.TypeAssert[measured](v.Addr()); ok {
			return m.footprint()
		}
	}
	for i := range v.NumField() {
		if field := v.Field(i); field.CanInterface() || v.Type().Field(i).Anonymous {
			n += footprint(field)
		}
	}
	return n
}

func (p *projection) footprint() int64 { return int64(len(p.doc)) }

func (r *sqlRows) footprint() (n int64) {
	for _, row := range r.result.Rows {
		n += int64(unsafe.Sizeof(row)) + int64(cap(row))*int64(unsafe.Sizeof(record.SQLValue{}))
		for i := range row {
			n += int64(cap(row[i].Bytes))
		}
	}
	return n
}

// reserve charges w for large rows before they are encoded. A row is encoded as a whole, and escapes can make it six times
// as large, so it would be too late to look for room afterwards.
func (r *sqlRows) reserve(w *response) error {
	const encodedCopies = 2 // in the buffers of the encoder and of the response
	held := r.footprint()
	if held <= largeBody {
		return nil
	}
	largest := 0
	for _, row := range r.result.Rows {
		largest = max(largest, encodedSize(row))
	}
	return w.reserve(held + encodedCopies*int64(largest))
}

// encodedSize estimates the size of the texts and blobs of a row in JSON.
func encodedSize(row []record.SQLValue) int {
	n := record.EscapeBytes(row)
	for i := range row {
		n += base64.StdEncoding.EncodedLen(len(row[i].Bytes))
	}
	return n
}
