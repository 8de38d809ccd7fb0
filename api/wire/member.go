package wire

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// This file defines types for the JSON fields (members) of request bodies. Unlike Go's basic types, they
// distinguish a missing field from an empty value, and their errors say what is expected.

// memberError is an error about a JSON field whose name is not known yet. It holds the two parts of the
// message between which NameError inserts the name.
type memberError struct{ before, after string }

// Error implements error.
func (e *memberError) Error() string { return e.before + "the member " + e.after }

// MustBe returns the error for a field with the invalid value v. The first argument describes what is
// expected, such as "a string". NameError adds the name of the field.
func MustBe(want string, v jsontext.Value) error {
	return &memberError{after: fmt.Sprintf("must be %s, not %s", want, Clip(v))}
}

// NameError converts a memberError or ErrTooManyPaths to an API error that mentions the given field name.
// It returns other errors unchanged.
func NameError[T string | []byte](err error, name T) error {
	if e, ok := errors.AsType[*memberError](err); ok {
		return Unprocessable("%s%s %s", e.before, string(name), e.after)
	}
	if errors.Is(err, ErrTooManyPaths) {
		return fault.New(fault.InvalidArgument, "%s names too many fields: more than %d", string(name), MaxPaths)
	}
	return err
}

// MaxPaths is the maximum number of field paths that are decoded from one list, such as "sort" or "fields".
// Each such list also has its own, lower limit, which is checked afterwards.
const MaxPaths = 4096

// ErrTooManyPaths is returned for a list of more than MaxPaths field paths. NameError adds the name of the
// list.
var ErrTooManyPaths = fault.New(fault.InvalidArgument, "too many fields are named: more than %d", MaxPaths)

// ErrMissing returns the error for a required field that is missing.
func ErrMissing(name string) error { return Unprocessable("%s is missing", name) }

// Require returns ErrMissing(name) if value is nil.
func Require(name string, value []byte) error {
	if value == nil {
		return ErrMissing(name)
	}
	return nil
}

// Text is a JSON string that must not be null. It is nil if the field is missing.
type Text []byte

// UnmarshalJSON implements json.Unmarshaler.
func (t *Text) UnmarshalJSON(v []byte) error {
	if v[0] != '"' {
		return MustBe("a string", v)
	}
	*t = bytes.Clone(Unquote(v))
	return nil
}

// LookupText returns a required string member of an object.
func LookupText(object jsontext.Value, name string) (t Text, err error) {
	v := Lookup(object, name)
	if v == nil {
		return nil, ErrMissing(name)
	}
	err = NameError(t.UnmarshalJSON(v), name)
	return t, err
}

// OptionalText is a JSON string. It is nil if the field is missing or null.
type OptionalText []byte

// UnmarshalJSON implements json.Unmarshaler.
func (t *OptionalText) UnmarshalJSON(v []byte) error {
	if IsNull(v) {
		return nil
	}
	return (*Text)(t).UnmarshalJSON(v)
}

// OptionalUint is an unsigned integer. Decoding null leaves it unset.
type OptionalUint struct{ record.Optional }

// UnmarshalJSON implements json.Unmarshaler.
func (o *OptionalUint) UnmarshalJSON(v []byte) error {
	if IsNull(v) {
		return nil
	}
	n, err := strconv.ParseUint(string(v), 10, 64)
	if err != nil {
		return MustBe("a whole number from 0 to 2^64-1", v)
	}
	o.Optional = record.Some(n)
	return nil
}

// SignedInt is a signed integer. Decoding null leaves it unchanged.
type SignedInt int64

// UnmarshalJSON implements json.Unmarshaler.
func (i *SignedInt) UnmarshalJSON(v []byte) error {
	if IsNull(v) {
		return nil
	}
	n, err := strconv.ParseInt(string(v), 10, 64)
	if err != nil {
		return MustBe("a whole number from -2^63 to 2^63-1", v)
	}
	*i = SignedInt(n)
	return nil
}

// OptionalBool is a boolean. Decoding null leaves it unchanged.
type OptionalBool bool

// UnmarshalJSON implements json.Unmarshaler.
func (b *OptionalBool) UnmarshalJSON(v []byte) error {
	switch v[0] {
	case 'n':
	case 't', 'f':
		*b = v[0] == 't'
	default:
		return MustBe("true or false", v)
	}
	return nil
}

// StoredValue is any JSON value in the form in which it is stored: as the client sent it, but without
// insignificant white space. It is nil if the field is missing.
type StoredValue []byte

// UnmarshalJSON implements json.Unmarshaler.
func (s *StoredValue) UnmarshalJSON(v []byte) error {
	if depth, excessive := ExcessiveDepth(v); excessive {
		return &memberError{after: fmt.Sprintf("is nested %d deep, at most %d is allowed", depth, MaxDepth)}
	}
	*s = Compact(v)
	return nil
}

// DecodeStored returns v in compact form. It fails if v is nested too deeply or its size exceeds l.
func DecodeStored(v jsontext.Value, name string, l Limit) (stored StoredValue, err error) {
	if err := stored.UnmarshalJSON(v); err != nil {
		return nil, NameError(err, name)
	}
	return stored, l.CheckSize(name, stored)
}

// Object is an object in compact JSON. It is nil if the field is missing or null.
type Object []byte

// UnmarshalJSON implements json.Unmarshaler.
func (o *Object) UnmarshalJSON(v []byte) error {
	switch v[0] {
	case 'n':
		return nil
	case '{':
		return (*StoredValue)(o).UnmarshalJSON(v)
	}
	return MustBe("an object", v)
}

// Strings decodes a single string or an array of strings. It is nil if the field is missing or null.
type Strings []string

// UnmarshalJSON implements json.Unmarshaler.
func (s *Strings) UnmarshalJSON(v []byte) (err error) {
	if !IsNull(v) {
		*s, err = DecodeStrings(v)
	}
	return err
}

// DecodeStrings decodes a string or an array of at most MaxPaths strings.
func DecodeStrings(v jsontext.Value) ([]string, error) {
	if v.Kind() == '"' {
		return []string{string(Unquote(v))}, nil
	}
	if v.Kind() != '[' {
		return nil, MustBe("an array of strings", v)
	}
	all := []string{}
	for element := range Elements(v) {
		if element.Kind() != '"' {
			return nil, &memberError{before: "each element of ", after: "must be a string, not " + Clip(element)}
		}
		if len(all) == MaxPaths {
			return nil, ErrTooManyPaths
		}
		all = append(all, string(Unquote(element)))
	}
	return all, nil
}

// DecodeChoice decodes a JSON string that must be one of the two given words, and sets *isSecond to whether
// it is the second word. If v is null, *isSecond is left unchanged.
func DecodeChoice(isSecond *bool, v jsontext.Value, first, second string) error {
	var word OptionalText
	if err := word.UnmarshalJSON(v); err != nil || word == nil {
		return err
	}
	if string(word) != first && string(word) != second {
		return MustBe(fmt.Sprintf("%q or %q", first, second), v)
	}
	*isSecond = string(word) == second
	return nil
}
