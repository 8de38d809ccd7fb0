package api

import (
	"bytes"
	"encoding/base64"
	"math"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// decodeParam decodes an SQL parameter. A number becomes an INTEGER if it has no fraction or exponent and
// fits in an int64, and a REAL otherwise. A BLOB is written as {"blob": base64}.
func decodeParam(v jsontext.Value) (record.SQLValue, error) {
	switch v.Kind() {
	case 'n':
		return record.SQLValue{}, nil
	case 't':
		return record.SQLValue{Type: record.SQLInteger, Int: 1}, nil
	case 'f':
		return record.SQLValue{Type: record.SQLInteger}, nil
	case '"':
		return record.SQLValue{Type: record.SQLText, Bytes: wire.Unquote(v)}, nil
	case '{':
		return decodeBlob(v)
	case '[':
		return record.SQLValue{}, errParamType
	}
	if n, err := strconv.ParseInt(string(v), 10, 64); err == nil {
		return record.SQLValue{Type: record.SQLInteger, Int: n}, nil
	}
	f, _ := strconv.ParseFloat(string(v), 64) // A number that is out of range becomes infinity, as in SQLite.
	return record.SQLValue{Type: record.SQLReal, Real: f}, nil
}

var errParamType = fault.New(fault.InvalidArgument,
	`unsupported parameter type (only null, bool, number, string and {"blob": base64})`)

func decodeBlob(object jsontext.Value) (record.SQLValue, error) {
	var text jsontext.Value
	for name, v := range wire.Members(object) {
		if string(name) != "blob" {
			return record.SQLValue{}, errParamType
		}
		text = v
	}
	if text.Kind() != '"' {
		return record.SQLValue{}, errParamType
	}
	blob, err := base64.RawStdEncoding.AppendDecode([]byte{}, bytes.TrimRight(wire.Unquote(text), "="))
	if err != nil {
		return record.SQLValue{}, fault.New(fault.InvalidArgument, "blob is not standard base64: %s", wire.Clip(text))
	}
	return record.SQLValue{Type: record.SQLBlob, Bytes: blob}, nil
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
