package api

import (
	"encoding/base64"
	"slices"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// rowShape is the format of rows. The zero value is one object for each row.
type rowShape struct {
	arrays  bool // arrays with all columns in order, in which blobs differ from text
	strings bool // integers that a float64 cannot represent are strings
}

// maxExact is the limit up to which a float64 represents every integer.
const maxExact = 1 << 53

// decodeShape decodes the members rows and big_integers of a body.
func decodeShape(obj scanner) (rowShape, error) { return rowShape{}.with(obj) }

// with returns s, overridden by the members rows and big_integers of obj.
func (s rowShape) with(obj scanner) (shape rowShape, err error) {
	for shape = s; obj.next(); {
		name := obj.member()
		v := obj.value()
		if v.isNull() {
			continue
		}
		switch string(name) {
		case "rows":
			shape.arrays, err = oneOf(v, "rows", "objects", "arrays")
		case "big_integers":
			shape.strings, err = oneOf(v, "big_integers", "numbers", "strings")
		}
		if err != nil {
			return shape, err
		}
	}
	return shape, nil
}

// oneOf reports whether a member is the second of two words.
func oneOf(v value, name, first, second string) (bool, error) {
	text, err := v.text(name)
	if err == nil && string(text) != first && string(text) != second {
		err = unprocessable("%s must be %q or %q, not %s", name, first, second, clip(v.raw))
	}
	return string(text) == second, err
}

// appendHead appends the members columns and types. Expressions have no type.
func (s rowShape) appendHead(dst []byte, columns, types []string) []byte {
	dst = appendNames(append(dst, `"columns":`...), columns)
	dst = append(dst, `,"types":[`...)
	for i := range columns {
		if i > 0 {
			dst = append(dst, ',')
		}
		if i < len(types) && types[i] != "" {
			dst = appendString(dst, types[i])
		} else {
			dst = append(dst, `null`...)
		}
	}
	return append(dst, ']')
}

func appendNames(dst []byte, names []string) []byte {
	dst = append(dst, '[')
	for i, name := range names {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendString(dst, name)
	}
	return append(dst, ']')
}

// appendRow appends a row. In an object, the last of several columns with the same name
// is shown.
func (s rowShape) appendRow(dst []byte, names [][]byte, row []record.SQLValue) []byte {
	if s.arrays {
		dst = append(dst, '[')
		for i := range row {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = s.appendValue(dst, &row[i])
		}
		return append(dst, ']')
	}
	dst = append(dst, '{')
	for i := range row {
		if names[i] == nil {
			continue
		}
		if dst[len(dst)-1] != '{' {
			dst = append(dst, ',')
		}
		dst = s.appendValue(append(dst, names[i]...), &row[i])
	}
	return append(dst, '}')
}

// quotedNames returns the member names of a row; nil for a column that is hidden by a
// later one with the same name.
func quotedNames(columns []string) [][]byte {
	names := make([][]byte, len(columns))
	seen := make(map[string]bool, len(columns))
	for i, name := range slices.Backward(columns) {
		if !seen[name] {
			seen[name] = true
			names[i] = append(appendString(nil, name), ':')
		}
	}
	return names
}

// appendValue appends a value of a row. Infinity becomes null.
func (s rowShape) appendValue(dst []byte, v *record.SQLValue) []byte {
	switch v.Type {
	case record.SQLInteger:
		return s.appendInt(dst, v.Int)
	case record.SQLReal:
		return appendReal(dst, v.Real)
	case record.SQLText:
		return appendString(dst, v.Bytes)
	case record.SQLBlob:
		if s.arrays {
			dst = base64.StdEncoding.AppendEncode(append(dst, `{"blob":"`...), v.Bytes)
			return append(dst, `"}`...)
		}
		dst = base64.RawStdEncoding.AppendEncode(append(dst, '"'), v.Bytes)
		return append(dst, '"')
	}
	return append(dst, `null`...)
}

func (s rowShape) appendInt(dst []byte, n int64) []byte {
	if !s.strings || n >= -maxExact && n <= maxExact {
		return strconv.AppendInt(dst, n, 10)
	}
	return append(strconv.AppendInt(append(dst, '"'), n, 10), '"')
}
