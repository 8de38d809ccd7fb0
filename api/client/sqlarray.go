package client

import (
	"database/sql/driver"
	"encoding"
	"encoding/json"
	"iter"
	"math"
	"reflect"
	"unicode/utf8"
)

// maxArrayDepth is SQLite's limit on the nesting of JSON. It also ends the check of a value that contains itself.
const maxArrayDepth = 1000

// encodeArray encodes a slice or an array that is the value of a parameter. Its elements are encoded like parameters.
func encodeArray(v reflect.Value) ([]byte, error) {
	if err := checkInArray(v, 0, false); err != nil {
		return nil, err
	}
	elements := make([]param, v.Len())
	for i := range elements {
		elements[i] = param{withMethods(v.Index(i))}
	}
	return encode(elements)
}

// withMethods returns the value of v, or its address if encoding/json would call a method of the pointer, as for big.Int.
func withMethods(v reflect.Value) any {
	if v.CanAddr() {
		switch pointer := v.Addr().Interface(); pointer.(type) {
		case json.Marshaler, encoding.TextMarshaler:
			return pointer
		}
	}
	return v.Interface()
}

// isArray reports whether a parameter is sent as an array. As in encoding/json, a nil slice is null, and a slice of bytes
// is no array.
func isArray(v reflect.Value) bool {
	return v.Kind() == reflect.Array || v.Kind() == reflect.Slice && !v.IsNil() && !isBytes(v)
}

// isBytes reports whether v is a slice or an array of bytes.
func isBytes(v reflect.Value) bool {
	return (v.Kind() == reflect.Array || v.Kind() == reflect.Slice) && v.Type().Elem() == reflect.TypeFor[byte]()
}

// checkInArray returns an error if v contains a value that JSON would turn into another value. inObject is true within a
// struct or a map, whose parts encoding/json encodes without asking a driver.Valuer for its value.
func checkInArray(v reflect.Value, depth int, inObject bool) error {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return nil
	}
	if v.CanInterface() {
		switch value := withMethods(v).(type) {
		case Blob, *Blob:
		case json.Marshaler, encoding.TextMarshaler:
			return nil
		case driver.Valuer:
			if reflect.Indirect(v).Kind() == reflect.Struct {
				if inObject {
					return notInArray("a "+v.Type().String()+" within an object", "use a pointer to its value instead")
				}
				plain, err := value.Value()
				if err != nil {
					return err
				}
				return checkInArray(reflect.ValueOf(plain), depth+1, false)
			}
		}
	}
	switch {
	case depth > maxArrayDepth:
		return newError(ErrInvalidArgument, "an array in the parameters is nested too deep, or contains itself")
	case isBytes(v):
		return notInArray("bytes", "pass a single blob as a []byte, and several in hexadecimal, for unhex()")
	case v.Kind() == reflect.String && !utf8.ValidString(v.String()):
		return notInArray("a string that is not UTF-8", "pass it in hexadecimal, for unhex()")
	case v.CanFloat() && math.IsNaN(v.Float()):
		return notInArray("NaN", "pass nil for NULL")
	}
	inObject = inObject || v.Kind() == reflect.Struct || v.Kind() == reflect.Map
	for part := range encodedParts(v) {
		if err := checkInArray(part, depth+1, inObject); err != nil {
			return err
		}
	}
	return nil
}

func notInArray(what, advice string) error {
	return newError(ErrInvalidArgument, "an array in the parameters has %s, which JSON cannot express: %s", what, advice)
}

// encodedParts yields the values in v that encoding/json encodes.
func encodedParts(v reflect.Value) iter.Seq[reflect.Value] {
	return func(yield func(reflect.Value) bool) {
		switch v.Kind() {
		case reflect.Pointer:
			yield(v.Elem())
		case reflect.Array, reflect.Slice, reflect.Map:
			for key, element := range v.Seq2() {
				if !yield(key) || !yield(element) {
					return
				}
			}
		case reflect.Struct:
			for i := range v.NumField() {
				field := v.Type().Field(i)
				if (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-" && !yield(v.Field(i)) {
					return
				}
			}
		}
	}
}
