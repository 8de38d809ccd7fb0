package wire

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"hash/maphash"
	"slices"
	"strconv"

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
		return record.SQLValue{}, errArrayParam
	}
	if n, err := strconv.ParseInt(string(v), 10, 64); err == nil {
		return record.SQLValue{Type: record.SQLInteger, Int: n}, nil
	}
	f, _ := strconv.ParseFloat(string(v), 64) // A number that is out of range becomes infinity, as in SQLite.
	return record.SQLValue{Type: record.SQLReal, Real: f}, nil
}

// decodeCallParam is like DecodeSQLParam, but an array becomes its JSON text. The text has no white space, so that it
// does not depend on the sender's encoder. Its numbers and strings keep their bytes.
func decodeCallParam(v jsontext.Value) (record.SQLValue, error) {
	if v.Kind() != '[' {
		return DecodeSQLParam(v)
	}
	text := v.Clone()
	err := text.Compact()
	return record.SQLValue{Type: record.SQLText, Bytes: text}, err
}

// NamedSQLParams is a decoded object of named SQL parameters. It takes about as much memory as the JSON, whereas a map
// would take ten times as much.
type NamedSQLParams struct {
	seed    maphash.Seed
	entries []byte    // each name, followed by its encoded value
	index   []nameRef // the entries, ordered by the hashes of their names
}

// DecodeNamedSQLParams decodes the members of an object for whose names used returns true, and ignores the values of the
// other members. It calls used once for each name. A nil object has no parameters.
func DecodeNamedSQLParams(object jsontext.Value, used func(name []byte) bool) (*NamedSQLParams, error) {
	return decodeNamed(object, used, DecodeSQLParam)
}

// DecodeCallParams is like DecodeNamedSQLParams for the parameters of a CALL, among which an array becomes JSON text.
func DecodeCallParams(object jsontext.Value, used func(name []byte) bool) (*NamedSQLParams, error) {
	return decodeNamed(object, used, decodeCallParam)
}

func decodeNamed(
	object jsontext.Value, used func([]byte) bool, decode func(jsontext.Value) (record.SQLValue, error),
) (*NamedSQLParams, error) {
	p := &NamedSQLParams{seed: maphash.MakeSeed(), entries: make([]byte, 0, len(object))}
	for name, v := range Members(object) {
		if !used(name) {
			continue
		}
		value, err := decode(v)
		if err != nil {
			return nil, err
		}
		p.index = append(p.index, newNameRef(maphash.Bytes(p.seed, name), len(p.entries)))
		p.entries = value.Append(record.AppendBytes(p.entries, name))
	}
	slices.Sort(p.index)
	return p, nil
}

// Get returns the value with the given name. The caller must not modify its bytes.
func (p *NamedSQLParams) Get(name string) (value record.SQLValue, ok bool) {
	first := newNameRef(maphash.String(p.seed, name), 0)
	i, _ := slices.BinarySearch(p.index, first)
	for ; i < len(p.index) && p.index[i].hash() == first.hash(); i++ {
		entry := record.NewReader(p.entries[p.index[i].offset():])
		if string(entry.Bytes("name")) == name {
			return entry.SQLValue("value"), true
		}
	}
	return record.SQLValue{}, false
}

var (
	errParamType = fault.New(fault.InvalidArgument,
		`unsupported parameter type (only null, bool, number, string, {"blob": base64}, and an array in a CALL)`)
	errArrayParam = fault.New(fault.InvalidArgument, `unsupported parameter type: an array works only in the request of `+
		`a CALL by a token or a visitor; elsewhere pass a string such as "[1,2]", for "IN (SELECT value FROM json_each(:ids))"`)
)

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
