package api

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// A body is read in two passes. The first checks its syntax, its UTF-8 and its names, so
// that those errors take precedence. The second decodes it into a struct. All functions
// that take a jsontext.Value assume that it is valid and has no surrounding white space.

const (
	maxDepth  = filter.MaxNesting
	jsonSpace = " \t\r\n"
)

var (
	// skipDuplicateCheck is for texts that have passed the first pass.
	skipDuplicateCheck = jsontext.AllowDuplicateNames(true)
	// encodeOptions leave stored values as they were sent, and sort the keys of maps.
	encodeOptions = json.JoinOptions(jsontext.PreserveRawStrings(true), jsontext.AllowInvalidUTF8(true), skipDuplicateCheck, json.Deterministic(true))
)

// decoder is a pooled jsontext.Decoder for text in memory.
type decoder struct {
	jsontext.Decoder
	text []byte
	src  bytes.Buffer
}

var decoders = sync.Pool{New: func() any { return new(decoder) }}

func newDecoder(text []byte, opts ...jsontext.Options) *decoder {
	d := decoders.Get().(*decoder)
	d.text, d.src = text, *bytes.NewBuffer(text)
	d.Reset(&d.src, opts...)
	return d
}

func (d *decoder) release() { decoders.Put(d) }

// next is ReadValue with a result that remains valid: a slice of the text.
func (d *decoder) next() (jsontext.Value, error) {
	v, err := d.ReadValue()
	end := int(d.InputOffset())
	return d.text[end-len(v) : end : end], err
}

// checkEOF returns an error if anything but white space is unread.
func (d *decoder) checkEOF() error {
	if len(bytes.TrimLeft(d.text[d.InputOffset():], jsonSpace)) != 0 {
		return errors.New("bytes follow the value")
	}
	return nil
}

// parseJSON returns the single JSON value in body without surrounding white space. The
// error is fault.InvalidArgument for invalid syntax, invalid UTF-8 or more than one
// value, and fault.Unprocessable for duplicate names in an object.
func parseJSON(body []byte) (jsontext.Value, error) {
	v, err := singleValue(body)
	if err == nil {
		return v, nil
	}
	if errors.Is(err, jsontext.ErrDuplicateName) {
		if _, syntax := singleValue(body, skipDuplicateCheck); syntax == nil {
			return nil, unprocessable("a name appears twice in one object: %s", describeSyntax(err))
		}
	}
	if strings.Contains(err.Error(), "exceeded max depth") { // jsontext's own limit, far above ours
		return nil, unprocessable("the body is nested too deep, at most %d is allowed", maxDepth)
	}
	if wideEncoding(body) != "" || !mostlyUTF8(body) {
		return nil, errNotUTF8(body)
	}
	return nil, fault.New(fault.InvalidArgument, "body is not valid JSON: %s", describeSyntax(err))
}

func singleValue(text []byte, opts ...jsontext.Options) (jsontext.Value, error) {
	d := newDecoder(text, opts...)
	defer d.release()
	v, err := d.next()
	if err != nil {
		return nil, err
	}
	return v, d.checkEOF()
}

// describeSyntax returns an error of jsontext as a short line.
func describeSyntax(err error) string {
	if errors.Is(err, io.EOF) {
		return "it is empty"
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok && errors.Is(err, jsontext.ErrDuplicateName) {
		return clip(strconv.Quote(syntax.JSONPointer.LastToken()))
	}
	return clip(strings.TrimPrefix(err.Error(), "jsontext: "))
}

// trimBOM removes the byte order mark that some programs write at the start of UTF-8.
func trimBOM(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\uFEFF")) }

// wideEncoding returns "UTF-16" or "UTF-32" if text starts like one of them, or else "".
func wideEncoding(text []byte) string {
	switch {
	case bytes.HasPrefix(text, []byte{0xff, 0xfe, 0, 0}), bytes.HasPrefix(text, []byte{0, 0, 0xfe, 0xff}):
		return "UTF-32"
	case bytes.HasPrefix(text, []byte{0xff, 0xfe}), bytes.HasPrefix(text, []byte{0xfe, 0xff}),
		len(text) > 1 && (text[0] == 0) != (text[1] == 0): // an ASCII character
		return "UTF-16"
	}
	return ""
}

// mostlyUTF8 reports whether text is UTF-8 with at most a few errors, whose position is then
// more useful than a remark about the encoding.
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

func errNotUTF8(text []byte) error {
	if encoding := wideEncoding(text); encoding != "" {
		return fault.New(fault.InvalidArgument, "the body must be UTF-8, and looks like %s: save or convert it as UTF-8", encoding)
	}
	return fault.New(fault.InvalidArgument, "the body must be UTF-8, and has bytes that are not")
}

// checkObject returns an error if v is not an object.
func checkObject(v jsontext.Value, what string) error {
	if v.Kind() != '{' {
		return unprocessable("%s must be an object", what)
	}
	return nil
}

// decodeObject decodes an object into the struct that out points to, whose fields have the
// types of member.go. The error is that of the first invalid member.
func decodeObject(v jsontext.Value, what string, out any) error {
	if err := checkObject(v, what); err != nil {
		return err
	}
	return translateError(json.Unmarshal(v, out, skipDuplicateCheck))
}

// translateError returns the fault for an error of json.Unmarshal.
func translateError(err error) error {
	if semantic, ok := errors.AsType[*json.SemanticError](err); ok {
		return nameError(semantic.Err, semantic.JSONPointer.LastToken())
	}
	return err
}

// members returns the names and values of an object, in order.
func members(object jsontext.Value) iter.Seq2[[]byte, jsontext.Value] {
	return func(yield func([]byte, jsontext.Value) bool) {
		var name jsontext.Value
		for v := range elements(object) {
			if name == nil {
				name = v
				continue
			}
			if !yield(unquote(name), v) {
				return
			}
			name = nil
		}
	}
}

// lookup returns the value of a member of an object, or nil.
func lookup(object jsontext.Value, name string) jsontext.Value {
	for member, v := range members(object) {
		if string(member) == name {
			return v
		}
	}
	return nil
}

// elements returns the elements of an array, or the names and values of an object in turn.
func elements(array jsontext.Value) iter.Seq[jsontext.Value] {
	return func(yield func(jsontext.Value) bool) {
		d := newDecoder(array, skipDuplicateCheck)
		defer d.release()
		if _, err := d.ReadToken(); err != nil {
			return
		}
		for d.PeekKind() != ']' && d.PeekKind() != '}' {
			if v, err := d.next(); err != nil || !yield(v) {
				return
			}
		}
	}
}

// split returns the first elements of an array, at most limit, and the number of all.
func split(array jsontext.Value, limit int) (first []jsontext.Value, n int) {
	for v := range elements(array) {
		if n < limit {
			first = append(first, v)
		}
		n++
	}
	return first, n
}

// decodeList decodes the member name of a batch, which must be an array of 1 to l.max
// elements. The number is checked first, so that a batch that is too large is not decoded.
// The error for an element has its index, and is returned with the items before it.
func decodeList[T any](array jsontext.Value, name string, l limit, decode func(jsontext.Value) (T, error)) ([]T, error) {
	if array.Kind() != '[' {
		return nil, unprocessable("%s must be an array", name)
	}
	values, n := split(array, l.max)
	switch {
	case n == 0:
		return nil, fault.New(fault.InvalidArgument, "%s required", name)
	case n > l.max:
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

// isNull reports whether a member is null or missing.
func isNull(v jsontext.Value) bool { return v == nil || v.Kind() == 'n' }

// unquote returns the text of a JSON string. It is a slice of quoted if possible.
func unquote(quoted jsontext.Value) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, quoted) // quoted is valid
	return text
}

// compact returns a copy of v without insignificant white space.
func compact(v jsontext.Value) []byte {
	for _, space := range []byte(jsonSpace) {
		if bytes.IndexByte(v, space) >= 0 {
			out, _ := jsontext.AppendFormat(nil, v, encodeOptions) // v is valid
			return out
		}
	}
	return bytes.Clone(v)
}

// excessiveDepth reports whether v is nested deeper than maxDepth, and if so, how deep.
func excessiveDepth(v jsontext.Value) (depth int, excessive bool) {
	if bytes.Count(v, []byte("{"))+bytes.Count(v, []byte("[")) <= maxDepth {
		return 0, false
	}
	d := newDecoder(v, skipDuplicateCheck)
	defer d.release()
	for {
		if _, err := d.ReadToken(); err != nil { // io.EOF
			return depth, depth > maxDepth
		}
		depth = max(depth, d.StackDepth())
	}
}

// appendJSON appends v, whose type must be one that can always be encoded.
func appendJSON(dst []byte, v any) []byte {
	buf := bytes.NewBuffer(dst)
	if err := json.MarshalWrite(buf, v, encodeOptions); err != nil {
		panic(err)
	}
	return buf.Bytes()
}

// rawJSON is a stored value in a response; empty = null.
type rawJSON string

// MarshalJSONTo implements json.MarshalerTo.
func (r rawJSON) MarshalJSONTo(enc *jsontext.Encoder) error {
	if r == "" {
		return enc.WriteToken(jsontext.Null)
	}
	return enc.WriteValue(append(enc.AvailableBuffer(), r...))
}

// Results that several routes share.
type (
	okResult struct {
		OK bool `json:"ok"`
	}
	deleteResult struct {
		Deleted bool `json:"deleted"`
	}
	resultList[T any] struct {
		Results []T `json:"results"`
	}
	collectionList[T any] struct {
		Collections []T `json:"collections"`
	}
)
