package api

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// The types of the members of request bodies. Unlike Go's basic types, they distinguish a
// missing member from an empty one, and their errors say what is expected.

// memberError is the error of a member without its name, which nameError adds.
type memberError struct{ before, after string }

// Error implements error.
func (e *memberError) Error() string { return e.before + "the member " + e.after }

func mustBe(want string, v jsontext.Value) error {
	return &memberError{after: fmt.Sprintf("must be %s, not %s", want, clip(v))}
}

// nameError turns a memberError into the fault for a named member. Other errors are
// returned unchanged.
func nameError[T string | []byte](err error, name T) error {
	if e, ok := errors.AsType[*memberError](err); ok {
		return unprocessable("%s%s %s", e.before, string(name), e.after)
	}
	return err
}

// errMissing returns the error for a required member.
func errMissing(name string) error { return unprocessable("%s is missing", name) }

// require returns errMissing if the value of a member is nil.
func require(name string, value []byte) error {
	if value == nil {
		return errMissing(name)
	}
	return nil
}

// text is a string that must not be null; nil = missing.
type text []byte

// UnmarshalJSON implements json.Unmarshaler.
func (t *text) UnmarshalJSON(v []byte) error {
	if v[0] != '"' {
		return mustBe("a string", v)
	}
	*t = bytes.Clone(unquote(v))
	return nil
}

// lookupText returns a required string member of an object.
func lookupText(object jsontext.Value, name string) (t text, err error) {
	v := lookup(object, name)
	if v == nil {
		return nil, errMissing(name)
	}
	err = nameError(t.UnmarshalJSON(v), name)
	return t, err
}

// optionalText is a string; nil = missing or null.
type optionalText []byte

// UnmarshalJSON implements json.Unmarshaler.
func (t *optionalText) UnmarshalJSON(v []byte) error {
	if isNull(v) {
		return nil
	}
	return (*text)(t).UnmarshalJSON(v)
}

// optionalUint is a whole number. null leaves it unset.
type optionalUint struct{ record.Optional }

// UnmarshalJSON implements json.Unmarshaler.
func (o *optionalUint) UnmarshalJSON(v []byte) error {
	if isNull(v) {
		return nil
	}
	n, err := strconv.ParseUint(string(v), 10, 64)
	if err != nil {
		return mustBe("a whole number from 0 to 2^64-1", v)
	}
	o.Optional = record.Some(n)
	return nil
}

// signedInt is an integer. null leaves it unchanged.
type signedInt int64

// UnmarshalJSON implements json.Unmarshaler.
func (i *signedInt) UnmarshalJSON(v []byte) error {
	if isNull(v) {
		return nil
	}
	n, err := strconv.ParseInt(string(v), 10, 64)
	if err != nil {
		return mustBe("a whole number from -2^63 to 2^63-1", v)
	}
	*i = signedInt(n)
	return nil
}

// optionalBool is a boolean. null leaves it unchanged.
type optionalBool bool

// UnmarshalJSON implements json.Unmarshaler.
func (b *optionalBool) UnmarshalJSON(v []byte) error {
	switch v[0] {
	case 'n':
	case 't', 'f':
		*b = v[0] == 't'
	default:
		return mustBe("true or false", v)
	}
	return nil
}

// storedValue is any value, as it is stored: as it was sent, but compact; nil = missing.
type storedValue []byte

// UnmarshalJSON implements json.Unmarshaler.
func (s *storedValue) UnmarshalJSON(v []byte) error {
	if depth, excessive := excessiveDepth(v); excessive {
		return &memberError{after: fmt.Sprintf("is nested %d deep, at most %d is allowed", depth, maxDepth)}
	}
	*s = compact(v)
	return nil
}

// decodeStored returns v as it is stored, if it is within the limits.
func decodeStored(v jsontext.Value, name string, l *limits) (stored storedValue, err error) {
	if err := stored.UnmarshalJSON(v); err != nil {
		return nil, nameError(err, name)
	}
	return stored, l.json.checkSize(name, stored)
}

// objectMember is an object in compact JSON; nil = missing or null.
type objectMember []byte

// UnmarshalJSON implements json.Unmarshaler.
func (o *objectMember) UnmarshalJSON(v []byte) error {
	switch v[0] {
	case 'n':
		return nil
	case '{':
		return (*storedValue)(o).UnmarshalJSON(v)
	}
	return mustBe("an object", v)
}

// stringsMember is a string or an array of strings; nil = missing or null.
type stringsMember []string

// UnmarshalJSON implements json.Unmarshaler.
func (s *stringsMember) UnmarshalJSON(v []byte) (err error) {
	if !isNull(v) {
		*s, err = decodeStrings(v)
	}
	return err
}

// decodeStrings decodes a string or an array of strings.
func decodeStrings(v jsontext.Value) ([]string, error) {
	if v.Kind() == '"' {
		return []string{string(unquote(v))}, nil
	}
	if v.Kind() != '[' {
		return nil, mustBe("an array of strings", v)
	}
	all := []string{}
	for element := range elements(v) {
		if element.Kind() != '"' {
			return nil, &memberError{before: "each element of ", after: "must be a string, not " + clip(element)}
		}
		all = append(all, string(unquote(element)))
	}
	return all, nil
}

// decodeChoice decodes one of two words, and sets isSecond. null leaves it unchanged.
func decodeChoice(isSecond *bool, v jsontext.Value, first, second string) error {
	var word optionalText
	if err := word.UnmarshalJSON(v); err != nil || word == nil {
		return err
	}
	if string(word) != first && string(word) != second {
		return mustBe(fmt.Sprintf("%q or %q", first, second), v)
	}
	*isSecond = string(word) == second
	return nil
}
