package api

import (
	"bytes"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// JSON is parsed in two steps. parseJSON checks the whole body with jsontext once:
// grammar, UTF-8 and duplicate names. The scanner then finds members and values in a
// text that is known to be valid, and needs no error handling.

// maxDepth is how deep the arrays and objects of a stored value may be nested.
const maxDepth = 128

// parser is a reusable jsontext decoder for text in memory.
type parser struct {
	src bytes.Buffer
	dec *jsontext.Decoder
}

var parsers = sync.Pool{New: func() any { return &parser{dec: jsontext.NewDecoder(new(bytes.Buffer))} }}

// parseJSON returns the single JSON value in body without surrounding white space. The
// error is fault.InvalidArgument for invalid syntax, invalid UTF-8 or more than one
// value, and fault.Unprocessable for duplicate names in an object.
func parseJSON(body []byte) ([]byte, error) {
	p := parsers.Get().(*parser)
	defer parsers.Put(p)
	value, err := p.read(body)
	if err == nil {
		return value, nil
	}
	if errors.Is(err, jsontext.ErrDuplicateName) {
		if _, syntax := p.read(body, jsontext.AllowDuplicateNames(true)); syntax == nil {
			return nil, fault.New(fault.Unprocessable, "a name appears twice in one object: %s", describe(err))
		}
	}
	if strings.Contains(err.Error(), "exceeded max depth") { // jsontext's own limit, far above ours
		return nil, unprocessable("the body is nested too deep, at most %d is allowed", maxDepth)
	}
	if encodingOf(body) != "" {
		return nil, errNotUTF8(body)
	}
	return nil, fault.New(fault.InvalidArgument, "body is not valid JSON: %s", describe(err))
}

func (p *parser) read(body []byte, opts ...jsontext.Options) ([]byte, error) {
	p.src = *bytes.NewBuffer(body)
	p.dec.Reset(&p.src, opts...)
	value, err := p.dec.ReadValue()
	if err != nil {
		return nil, err
	}
	rest := body[p.dec.InputOffset():]
	if len(bytes.TrimLeft(rest, " \t\r\n")) != 0 {
		return nil, errors.New("bytes follow the value")
	}
	return value, nil
}

// describe returns jsontext's error as a short line.
func describe(err error) string {
	if errors.Is(err, io.EOF) {
		return "it is empty"
	}
	var syntax *jsontext.SyntacticError
	if errors.As(err, &syntax) && errors.Is(err, jsontext.ErrDuplicateName) {
		return clip([]byte(strconv.Quote(syntax.JSONPointer.LastToken())))
	}
	return clip([]byte(strings.TrimPrefix(err.Error(), "jsontext: ")))
}

// clip shortens a part of a request for an error message.
func clip(b []byte) string {
	const most = 120
	if len(b) <= most {
		return string(b)
	}
	return strings.ToValidUTF8(string(b[:most]), "") + "..."
}

// value is a value in a valid JSON text.
type value struct {
	raw    []byte // its text
	depth  int    // nesting of arrays and objects; 0 = scalar
	spaced bool   // contains insignificant white space
}

func (v value) isNull() bool { return v.raw[0] == 'n' }

// compact removes insignificant white space in place. The same amount is added after
// the value, so that the surrounding text remains valid.
func (v value) compact() []byte {
	if !v.spaced {
		return v.raw
	}
	out := v.raw[:0]
	for i := 0; i < len(v.raw); {
		switch v.raw[i] {
		case ' ', '\t', '\r', '\n':
			i++
		case '"':
			end := stringEnd(v.raw, i)
			out = append(out, v.raw[i:end]...)
			i = end
		default:
			out = append(out, v.raw[i])
			i++
		}
	}
	for i := len(out); i < len(v.raw); i++ {
		v.raw[i] = ' '
	}
	return out
}

// stringEnd returns the index after the string that starts at b[i].
func stringEnd(b []byte, i int) int {
	for i++; ; i++ {
		i += bytes.IndexByte(b[i:], '"')
		back := i
		for b[back-1] == '\\' {
			back--
		}
		if (i-back)%2 == 0 {
			return i + 1
		}
	}
}

// scanner reads a valid JSON text.
type scanner struct {
	b []byte
	i int
}

// peek returns the next byte that is not white space.
func (s *scanner) peek() byte {
	for {
		switch c := s.b[s.i]; c {
		case ' ', '\t', '\r', '\n':
			s.i++
		default:
			return c
		}
	}
}

// value returns the next value.
func (s *scanner) value() value {
	c := s.peek()
	start := s.i
	switch c {
	case '"':
		s.i = stringEnd(s.b, s.i)
	case '{', '[':
		return s.composite()
	default:
		for s.i < len(s.b) && !endsScalar(s.b[s.i]) {
			s.i++
		}
	}
	return value{raw: s.b[start:s.i]}
}

func endsScalar(c byte) bool {
	switch c {
	case ',', ']', '}', ' ', '\t', '\r', '\n':
		return true
	}
	return false
}

// composite returns the array or object that starts here.
func (s *scanner) composite() value {
	v := value{}
	start := s.i
	for depth := 0; ; {
		switch s.b[s.i] {
		case '"':
			s.i = stringEnd(s.b, s.i)
			continue
		case '{', '[':
			depth++
			v.depth = max(v.depth, depth)
		case '}', ']':
			if depth--; depth == 0 {
				s.i++
				v.raw = s.b[start:s.i]
				return v
			}
		case ' ', '\t', '\r', '\n':
			v.spaced = true
		}
		s.i++
	}
}

// next enters the array or object that starts here, or moves past the comma before the
// next element. At the end it returns false.
func (s *scanner) next() bool {
	switch s.peek() {
	case '{', '[', ',':
		s.i++
	}
	switch s.peek() {
	case '}', ']':
		s.i++
		return false
	}
	return true
}

// elements returns the number of elements of an array.
func elements(array []byte) (n int) {
	for s := (scanner{b: array}); s.next(); n++ {
		s.value()
	}
	return n
}

// member returns a member's name and moves to its value.
func (s *scanner) member() (name []byte) {
	name = unquote(s.value().raw)
	s.peek()
	s.i++ // the colon
	return name
}

// unquote returns the text of a JSON string. It is a slice of raw if possible.
func unquote(raw []byte) []byte {
	if bytes.IndexByte(raw, '\\') < 0 {
		return raw[1 : len(raw)-1]
	}
	text, err := jsontext.AppendUnquote(nil, raw)
	if err != nil {
		return nil // cannot happen: the body was checked
	}
	return text
}

// object returns a scanner of raw, or an error if it is not an object.
func object(raw []byte, what string) (scanner, error) {
	if raw[0] != '{' {
		return scanner{}, unprocessable("%s must be an object", what)
	}
	return scanner{b: raw}, nil
}

func unprocessable(format string, args ...any) error {
	return fault.New(fault.Unprocessable, format, args...)
}

// optionalUint returns an optional number; null means that it is not set.
func (v value) optionalUint(name string) (record.Optional, error) {
	if v.isNull() {
		return record.Optional{}, nil
	}
	n, err := strconv.ParseUint(string(v.raw), 10, 64)
	if err != nil {
		return record.Optional{}, unprocessable("%s must be a whole number from 0 to 2^64-1, not %s", name, clip(v.raw))
	}
	return record.Some(n), nil
}

// optionalFloat returns a number; nil = null.
func (v value) optionalFloat(name string) (*float64, error) {
	if v.isNull() {
		return nil, nil
	}
	if v.raw[0] != '-' && !isDigit(v.raw[0]) {
		return nil, unprocessable("%s must be a number, not %s", name, clip(v.raw))
	}
	f, err := strconv.ParseFloat(string(v.raw), 64)
	if err != nil {
		return nil, fault.New(fault.InvalidArgument, "%s is out of range: %s", name, clip(v.raw))
	}
	return &f, nil
}

// optionalBool returns a boolean; null means unset.
func (v value) optionalBool(name string, unset bool) (bool, error) {
	switch v.raw[0] {
	case 'n':
		return unset, nil
	case 't', 'f':
		return v.raw[0] == 't', nil
	}
	return false, unprocessable("%s must be true or false, not %s", name, clip(v.raw))
}

// text returns a required string.
func (v value) text(name string) ([]byte, error) {
	if v.raw[0] != '"' {
		return nil, unprocessable("%s must be a string, not %s", name, clip(v.raw))
	}
	return unquote(v.raw), nil
}

// texts returns a string, or an array of strings.
func (v value) texts(name string) ([]string, error) {
	if v.raw[0] == '"' {
		return []string{string(unquote(v.raw))}, nil
	}
	if v.raw[0] != '[' {
		return nil, unprocessable("%s must be an array of strings, not %s", name, clip(v.raw))
	}
	texts := []string{}
	for array := (scanner{b: v.raw}); array.next(); {
		text, err := array.value().text("each element of " + name)
		if err != nil {
			return nil, err
		}
		texts = append(texts, string(text))
	}
	return texts, nil
}

// appendString appends s as a JSON string. Invalid UTF-8 is replaced.
func appendString[T ~string | ~[]byte](dst []byte, s T) []byte {
	out, err := jsontext.AppendQuote(dst, s)
	if err == nil {
		return out
	}
	out, err = jsontext.AppendQuote(dst, strings.ToValidUTF8(string(s), "\uFFFD"))
	if err != nil {
		return append(dst, `""`...)
	}
	return out
}
