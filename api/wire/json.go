// Package wire reads and writes the JSON of the API, without knowing its routes.
//
// A body is read in two passes. The first pass checks the syntax, the UTF-8 encoding and the field names, so
// that those errors take precedence. The second pass decodes the body into a struct. All functions that take a
// jsontext.Value assume that the value is valid and has no surrounding white space.
//
//	json.go       syntax, encodings, and walking a value
//	skip.go       finding the end of a value without parsing it
//	duplicate.go  the check for duplicate names
//	member.go     the types of members in request bodies
//	shape.go      which members a body may have
//	sqlparam.go   the values of SQL parameters
//	limit.go      limits, and the errors of requests
package wire

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// MaxDepth is how deep a value may be nested, and Space is the white space of JSON.
const (
	MaxDepth = filter.MaxNesting
	Space    = " \t\r\n"
)

var (
	// SkipDuplicateCheck turns off the library's check for duplicate names. Every decoder of a body needs it, because
	// that check takes too much memory. CheckNames replaces it.
	SkipDuplicateCheck = jsontext.AllowDuplicateNames(true)
	// EncodeOptions leave stored values as they were sent, and sort the keys of maps.
	EncodeOptions = json.JoinOptions(
		jsontext.PreserveRawStrings(true), jsontext.AllowInvalidUTF8(true), SkipDuplicateCheck,
		json.Deterministic(true),
	)
)

// Decoder is a pooled jsontext.Decoder for text in memory.
type Decoder struct {
	jsontext.Decoder
	text []byte
	src  bytes.Buffer
}

var decoders = sync.Pool{New: func() any { return new(Decoder) }}

// NewDecoder returns a Decoder that must be released. It accepts duplicate names.
func NewDecoder(text []byte) *Decoder {
	d := decoders.Get().(*Decoder)
	d.text, d.src = text, *bytes.NewBuffer(text)
	d.Reset(&d.src, SkipDuplicateCheck)
	return d
}

// Release returns d to the pool.
func (d *Decoder) Release() { decoders.Put(d) }

// CheckEOF returns an error if anything but white space is unread.
func (d *Decoder) CheckEOF() error {
	if len(bytes.TrimLeft(d.text[d.InputOffset():], Space)) != 0 {
		return errors.New("bytes follow the value")
	}
	return nil
}

// Parse returns the single JSON value in body without surrounding white space. The
// error is fault.InvalidArgument for invalid syntax, invalid UTF-8 or more than one
// value, and fault.Unprocessable for duplicate names in an object.
func Parse(body []byte) (jsontext.Value, error) {
	v, err := singleValue(body)
	if err == nil {
		return v, CheckNames(v)
	}
	if strings.Contains(err.Error(), "exceeded max depth") { // jsontext's own limit is far above MaxDepth.
		return nil, Unprocessable("the body is nested too deep, at most %d is allowed", MaxDepth)
	}
	if wideEncoding(body) != "" || !mostlyUTF8(body) {
		return nil, ErrNotUTF8(body)
	}
	return nil, fault.New(fault.InvalidArgument, "body is not valid JSON: %s", describeSyntax(err))
}

func singleValue(text []byte) (jsontext.Value, error) {
	d := NewDecoder(text)
	defer d.Release()
	v, err := d.ReadValue()
	if err != nil {
		return nil, err
	}
	end := int(d.InputOffset())
	return text[end-len(v) : end : end], d.CheckEOF() // v itself is valid only as long as d is.
}

// describeSyntax returns an error of jsontext as a short line.
func describeSyntax(err error) string {
	if errors.Is(err, io.EOF) {
		return "it is empty"
	}
	return Clip(strings.TrimPrefix(err.Error(), "jsontext: "))
}

// TrimBOM removes the byte order mark that some programs write at the start of UTF-8.
func TrimBOM(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\uFEFF")) }

// wideEncoding returns "UTF-16" or "UTF-32" if text starts like one of them, or else "".
func wideEncoding(text []byte) string {
	switch {
	case bytes.HasPrefix(text, []byte{0xff, 0xfe, 0, 0}), bytes.HasPrefix(text, []byte{0, 0, 0xfe, 0xff}):
		return "UTF-32"
	case bytes.HasPrefix(text, []byte{0xff, 0xfe}), bytes.HasPrefix(text, []byte{0xfe, 0xff}),
		len(text) > 1 && (text[0] == 0) != (text[1] == 0): // An ASCII character in UTF-16 has one zero byte.
		return "UTF-16"
	}
	return ""
}

// mostlyUTF8 reports whether text is valid UTF-8, or has more valid multibyte characters than invalid
// bytes. For such a text, reporting the position of an error is more useful than blaming the encoding.
func mostlyUTF8(text []byte) bool {
	multibyte, invalid := 0, 0
	for len(text) > 0 {
		r, n := utf8.DecodeRune(text)
		if n > 1 {
			multibyte++
		} else if r == utf8.RuneError {
			invalid++
		}
		text = text[n:]
	}
	return invalid == 0 || multibyte > invalid
}

// ErrNotUTF8 returns the error for a body that is not UTF-8. It names the encoding of text if it recognizes
// it.
func ErrNotUTF8(text []byte) error {
	if encoding := wideEncoding(text); encoding != "" {
		return fault.New(fault.InvalidArgument,
			"the body must be UTF-8, and looks like %s: save or convert it as UTF-8", encoding)
	}
	return fault.New(fault.InvalidArgument, "the body must be UTF-8, but contains invalid bytes")
}

// CheckObject returns an error if v is not an object.
func CheckObject(v jsontext.Value, what string) error {
	if v.Kind() != '{' {
		return Unprocessable("%s must be an object", what)
	}
	return nil
}

// DecodeObject decodes the object v into the struct that out points to, whose fields should use the types
// in member.go. It returns the error for the first invalid field. The "what" argument describes v in error
// messages, for example as "the body".
func DecodeObject(v jsontext.Value, what string, out any) error {
	if err := CheckObject(v, what); err != nil {
		return err
	}
	return TranslateError(json.Unmarshal(v, out, SkipDuplicateCheck))
}

// TranslateError converts an error from json.Unmarshal to an API error that names the invalid field.
func TranslateError(err error) error {
	if semantic, ok := errors.AsType[*json.SemanticError](err); ok {
		return NameError(semantic.Err, semantic.JSONPointer.LastToken())
	}
	return err
}

// Members returns the names and values of an object, in order.
func Members(object jsontext.Value) iter.Seq2[[]byte, jsontext.Value] {
	return func(yield func([]byte, jsontext.Value) bool) {
		var name jsontext.Value
		for v := range Elements(object) {
			if name == nil {
				name = v
				continue
			}
			if !yield(Unquote(name), v) {
				return
			}
			name = nil
		}
	}
}

// Lookup returns the value of a member of an object, or nil.
func Lookup(object jsontext.Value, name string) jsontext.Value {
	for member, v := range Members(object) {
		if string(member) == name {
			return v
		}
	}
	return nil
}

// Elements iterates over the elements of an array. Given an object, it yields field names and values
// alternately. It does not check the syntax again, so long strings cost almost nothing.
func Elements(array jsontext.Value) iter.Seq[jsontext.Value] {
	return func(yield func(jsontext.Value) bool) {
		if kind := array.Kind(); kind != '[' && kind != '{' {
			return
		}
		// At the start of each round, array[i] is the opening bracket, a comma or a colon.
		for i := SkipSpace(array, 0); i < len(array) && array[i] != ']' && array[i] != '}'; {
			i = SkipSpace(array, i+1)
			v := LeadingValue(array[i:])
			if v == nil || !yield(slices.Clip(v)) {
				return
			}
			i = SkipSpace(array, i+len(v))
		}
	}
}

// Split returns the leading elements of array, at most limit of them, and the total number of elements.
func Split(array jsontext.Value, limit int) (first []jsontext.Value, n int) {
	for v := range Elements(array) {
		if n < limit {
			first = append(first, v)
		}
		n++
	}
	return first, n
}

// DecodeList calls decode for each element of array, which must have 1 to l.Max elements. Error messages
// refer to the array by name. The length is checked first, so that an oversized batch is not decoded. If an
// element is invalid, DecodeList returns the preceding items and an error that has the element's index.
func DecodeList[T any](
	array jsontext.Value, name string, l Limit, decode func(jsontext.Value) (T, error),
) ([]T, error) {
	if array.Kind() != '[' {
		return nil, Unprocessable("%s must be an array", name)
	}
	values, n := Split(array, l.Max)
	switch {
	case n == 0:
		return nil, fault.New(fault.InvalidArgument, "%s required", name)
	case n > l.Max:
		return nil, fault.New(fault.InvalidArgument, "too many %s: %d, %s", name, n, l)
	}
	items := make([]T, 0, n)
	for i, v := range values {
		item, err := decode(v)
		if err != nil {
			return items, fault.InOperation(err, i)
		}
		items = append(items, item)
	}
	return items, nil
}

// IsNull reports whether v is JSON null, or nil because the field is missing.
func IsNull(v jsontext.Value) bool { return v == nil || v.Kind() == 'n' }

// Unquote returns the text of a JSON string. If the string has no escape sequences, the result shares
// memory with the argument.
func Unquote(quoted jsontext.Value) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, quoted) // This cannot fail, because quoted is valid JSON.
	return text
}

// Compact returns a copy of v without insignificant white space.
func Compact(v jsontext.Value) []byte {
	for _, space := range []byte(Space) {
		if bytes.IndexByte(v, space) >= 0 {
			out, _ := jsontext.AppendFormat(nil, v, EncodeOptions) // This cannot fail, because v is valid JSON.
			return out
		}
	}
	return bytes.Clone(v)
}

// ExcessiveDepth reports whether v is nested deeper than MaxDepth, and if so, how deep.
func ExcessiveDepth(v jsontext.Value) (depth int, excessive bool) {
	if bytes.Count(v, []byte("{"))+bytes.Count(v, []byte("[")) <= MaxDepth {
		return 0, false
	}
	d := NewDecoder(v)
	defer d.Release()
	for {
		if _, err := d.ReadToken(); err != nil { // v is valid, so the only possible error is io.EOF.
			return depth, depth > MaxDepth
		}
		depth = max(depth, d.StackDepth())
	}
}

// Append appends the JSON encoding of v to dst. It panics if v cannot be encoded.
func Append(dst []byte, v any) []byte {
	buf := bytes.NewBuffer(dst)
	if err := json.MarshalWrite(buf, v, EncodeOptions); err != nil {
		panic(err)
	}
	return buf.Bytes()
}

// Raw is stored JSON that is copied into a response as it is. An empty Raw is encoded as null.
type Raw string

// MarshalJSONTo implements json.MarshalerTo.
func (r Raw) MarshalJSONTo(enc *jsontext.Encoder) error {
	if r == "" {
		return enc.WriteToken(jsontext.Null)
	}
	return enc.WriteValue(append(enc.AvailableBuffer(), r...))
}
