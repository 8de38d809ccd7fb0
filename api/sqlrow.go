package api

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/quickjson"
)

// rowFormat holds the request fields that choose how rows are encoded. The zero value encodes each row as
// an object.
type rowFormat struct {
	// Arrays encodes each row as an array of all its columns, and encodes blobs so that they differ from
	// text.
	Arrays rowsOption `json:"rows"`
	// Strings encodes integers as strings if they are too large for a float64 to represent exactly.
	Strings bigIntegersOption `json:"big_integers"`
	// Infinity encodes infinity as 9e999 instead of null.
	Infinity infinityOption `json:"infinity"`
}

type (
	rowsOption        bool
	bigIntegersOption bool
	infinityOption    bool
)

// UnmarshalJSON implements json.Unmarshaler.
func (o *rowsOption) UnmarshalJSON(v []byte) error {
	return wire.DecodeChoice((*bool)(o), v, "objects", "arrays")
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *bigIntegersOption) UnmarshalJSON(v []byte) error {
	return wire.DecodeChoice((*bool)(o), v, "numbers", "strings")
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *infinityOption) UnmarshalJSON(v []byte) error {
	return wire.DecodeChoice((*bool)(o), v, "null", "numbers")
}

// columnInfo describes the columns of a result.
type columnInfo struct {
	Columns []string  `json:"columns"`
	Types   []*string `json:"types"` // A type is nil if the column is an expression.
}

func newColumnInfo(columns, types []string) *columnInfo {
	info := &columnInfo{Columns: columns, Types: make([]*string, len(columns))}
	for i := range min(len(columns), len(types)) {
		if types[i] != "" {
			info.Types[i] = &types[i]
		}
	}
	return info
}

// sqlRows encodes the rows of a result as a JSON array.
type sqlRows struct {
	result *record.SQLResult
	format rowFormat
}

// MarshalJSONTo implements json.MarshalerTo.
func (r *sqlRows) MarshalJSONTo(enc *jsontext.Encoder) error {
	if err := enc.WriteToken(jsontext.BeginArray); err != nil {
		return err
	}
	names := quotedNames(r.result.Columns)
	for _, row := range r.result.Rows {
		if err := enc.WriteValue(r.format.appendRow(enc.AvailableBuffer(), names, row)); err != nil {
			return err
		}
	}
	return enc.WriteToken(jsontext.EndArray)
}

// appendRow appends row to dst as JSON. If the row is encoded as an object and several columns have the
// same name, only the last of them is included.
func (f rowFormat) appendRow(dst []byte, names [][]byte, row []record.SQLValue) []byte {
	if record.EscapeBytes(row) > 0 {
		dst = slices.Grow(dst, encodedSize(row)) // Growing in steps would leave several times as much garbage.
	}
	if f.Arrays {
		dst = append(dst, '[')
		for i := range row {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = f.appendValue(dst, &row[i])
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
		dst = f.appendValue(append(dst, names[i]...), &row[i])
	}
	return append(dst, '}')
}

// quotedNames returns each column name as a JSON string followed by a colon. An entry is nil if a later
// column has the same name.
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

// appendValue appends a value of a row.
func (f rowFormat) appendValue(dst []byte, v *record.SQLValue) []byte {
	switch v.Type {
	case record.SQLInteger:
		return f.appendInt(dst, v.Int)
	case record.SQLReal:
		if bool(f.Infinity) && math.IsInf(v.Real, 0) {
			if v.Real < 0 {
				dst = append(dst, '-')
			}
			return append(dst, "9e999"...) // SQLite's JSON functions write infinity in the same way.
		}
		return appendReal(dst, v.Real)
	case record.SQLText:
		return appendString(dst, v.Bytes)
	case record.SQLBlob:
		if f.Arrays {
			dst = base64.StdEncoding.AppendEncode(append(dst, `{"blob":"`...), v.Bytes)
			return append(dst, `"}`...)
		}
		dst = base64.RawStdEncoding.AppendEncode(append(dst, '"'), v.Bytes)
		return append(dst, '"')
	}
	return append(dst, `null`...)
}

// maxExactInt is the limit up to which a float64 represents every integer.
const maxExactInt = 1 << 53

func (f rowFormat) appendInt(dst []byte, n int64) []byte {
	if !bool(f.Strings) || n >= -maxExactInt && n <= maxExactInt {
		return strconv.AppendInt(dst, n, 10)
	}
	return append(strconv.AppendInt(append(dst, '"'), n, 10), '"')
}

// appendString appends s as a JSON string. Invalid UTF-8 is replaced.
func appendString[T ~string | ~[]byte](dst []byte, s T) []byte {
	if quickjson.PlainPrefix([]byte(s)) == len(s) {
		dst = append(dst, '"')
		dst = append(dst, s...)
		return append(dst, '"')
	}
	out, err := jsontext.AppendQuote(dst, s)
	if err == nil {
		return out
	}
	out, _ = jsontext.AppendQuote(dst, strings.ToValidUTF8(string(s), "\uFFFD")) // This cannot fail for valid UTF-8.
	return out
}

// appendReal appends the shortest number that reads back as the same value. It always
// has a fraction or an exponent, so that it differs from an integer.
func appendReal(dst []byte, f float64) []byte {
	switch abs := math.Abs(f); {
	case math.IsInf(f, 0) || math.IsNaN(f):
		return append(dst, `null`...)
	case abs != 0 && (abs < 1e-5 || abs >= 1e16):
		return strconv.AppendFloat(dst, f, 'e', -1, 64)
	}
	start := len(dst)
	dst = strconv.AppendFloat(dst, f, 'f', -1, 64)
	if bytes.IndexByte(dst[start:], '.') < 0 {
		dst = append(dst, `.0`...)
	}
	return dst
}
