package wire

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// The types of the members of request bodies. Unlike Go's basic types, they distinguish a
// missing member from an empty one, and their errors say what is expected.

// memberError is the error of a member without its name, which NameError adds.
type memberError struct{ before, after string }

// Error implements error.
func (e *memberError) Error() string { return e.before + "the member " + e.after }

// MustBe returns the error for a member that is not what it should be. NameError adds its name.
func MustBe(want string, v jsontext.Value) error {
	return &memberError{after: fmt.Sprintf("must be %s, not %s", want, Clip(v))}
}

// NameError turns a memberError into the fault for a named member. Other errors are
// returned unchanged.
func NameError[T string | []byte](err error, name T) error {
	if e, ok := errors.AsType[*memberError](err); ok {
		return Unprocessable("%s%s %s", e.before, string(name), e.after)
	}
	if errors.Is(err, ErrTooManyPaths) {
		return fault.New(fault.InvalidArgument, "%s names too many fields: more than %d", string(name), MaxPaths)
	}
	return err
}

// MaxPaths is the number of field paths at which the decoding of a member stops. Each such member has a lower
// limit of its own, which is checked afterwards.
const MaxPaths = 4096

// ErrTooManyPaths is the error of a member that exceeds MaxPaths. NameError adds its name.
var ErrTooManyPaths = fault.New(fault.InvalidArgument, "too many fields are named: more than %d", MaxPaths)

// ErrMissing returns the error for a required member.
func ErrMissing(name string) error { return Unprocessable("%s is missing", name) }

// Require returns ErrMissing if the value of a member is nil.
func Require(name string, value []byte) error {
	if value == nil {
		return ErrMissing(name)
	}
	return nil
}

// Text is a string that must not be null; nil = missing.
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

// OptionalText is a string; nil = missing or null.
type OptionalText []byte

// UnmarshalJSON implements json.Unmarshaler.
func (t *OptionalText) UnmarshalJSON(v []byte) error {
	if IsNull(v) {
		return nil
	}
	return (*Text)(t).UnmarshalJSON(v)
}

// OptionalUint is a whole number. null leaves it unset.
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

// SignedInt is an integer. null leaves it unchanged.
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

// OptionalBool is a boolean. null leaves it unchanged.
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

// StoredValue is any value, as it is stored: as it was sent, but compact; nil = missing.
type StoredValue []byte

// UnmarshalJSON implements json.Unmarshaler.
func (s *StoredValue) UnmarshalJSON(v []byte) error {
	if depth, excessive := ExcessiveDepth(v); excessive {
		return &memberError{after: fmt.Sprintf("is nested %d deep, at most %d is allowed", depth, MaxDepth)}
	}
	*s = Compact(v)
	return nil
}

// DecodeStored returns v as it is stored, if it is within the limits.
func DecodeStored(v jsontext.Value, name string, l Limit) (stored StoredValue, err error) {
	if err := stored.UnmarshalJSON(v); err != nil {
		return nil, NameError(err, name)
	}
	return stored, l.CheckSize(name, stored)
}

// Object is an object in compact JSON; nil = missing or null.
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

// Strings is a string or an array of strings; nil = missing or null.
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

// DecodeChoice decodes one of two words, and sets isSecond. null leaves it unchanged.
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
