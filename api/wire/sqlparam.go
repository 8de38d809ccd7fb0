package wire

import (
	"bytes"
	"encoding/base64"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// DecodeSQLParam decodes an SQL parameter. A number becomes an INTEGER if it has no fraction or exponent and
// fits in an int64, and a REAL otherwise. A BLOB is written as {"blob": base64}.
func DecodeSQLParam(v jsontext.Value) (record.SQLValue, error) {
	switch v.Kind() {
	case 'n':
		return record.SQLValue{}, nil
	case 't':
		return record.SQLValue{Type: record.SQLInteger, Int: 1}, nil
	case 'f':
		return record.SQLValue{Type: record.SQLInteger}, nil
	case '"':
		return record.SQLValue{Type: record.SQLText, Bytes: Unquote(v)}, nil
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

// DecodeNamedSQLParams decodes an object of named SQL parameters. It checks all values, but returns only the values
// whose names are used, so that other names take no memory.
func DecodeNamedSQLParams(object jsontext.Value, used func(name []byte) bool) (map[string]record.SQLValue, error) {
	named := map[string]record.SQLValue{}
	for name, v := range Members(object) {
		p, err := DecodeSQLParam(v)
		if err != nil {
			return nil, err
		}
		if used(name) {
			named[string(name)] = p
		}
	}
	return named, nil
}

var errParamType = fault.New(fault.InvalidArgument,
	`unsupported parameter type (only null, bool, number, string and {"blob": base64})`)

func decodeBlob(object jsontext.Value) (record.SQLValue, error) {
	var text jsontext.Value
	for name, v := range Members(object) {
		if string(name) != "blob" {
			return record.SQLValue{}, errParamType
		}
		text = v
	}
	if text.Kind() != '"' {
		return record.SQLValue{}, errParamType
	}
	blob, err := base64.RawStdEncoding.AppendDecode([]byte{}, bytes.TrimRight(Unquote(text), "="))
	if err != nil {
		return record.SQLValue{}, fault.New(fault.InvalidArgument, "blob is not standard base64: %s", Clip(text))
	}
	return record.SQLValue{Type: record.SQLBlob, Bytes: blob}, nil
}
