package formats

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// extendedRows is a row.Reader that converts the type wrappers of MongoDB's Extended JSON, such as
// {"$oid": "..."}, to plain values.
//
// In a file exported from KissVDB, such objects are ordinary data and must not be converted. KissVDB always
// exports _id as a string, so any other _id shows that the file comes from elsewhere. Unless --extended-json
// is set, conversion starts only at the first row whose _id is not a string.
type extendedRows struct {
	row.Reader
	convert bool // whether the file is known to come from MongoDB
	warned  bool
	notes   io.Writer
}

func (in *extendedRows) Next() (row.Row, error) {
	r, err := in.Reader.Next()
	if err != nil || r.Err != nil {
		return r, err
	}
	id := slices.IndexFunc(r.Members, func(m row.Member) bool { return m.Name == row.IDMember })
	in.convert = in.convert || id >= 0 && r.Members[id].Value.Kind() != '"'
	if in.convert {
		r.Wrapped = slices.Clone(r.Members)
	}
	for i := 0; i < len(r.Members) && (in.convert || !in.warned); i++ {
		m := &r.Members[i]
		date := sortableDate
		if i == id {
			date = idDate
		}
		plain, changed := unwrapAll(m.Value, date, 0)
		switch {
		case !changed:
		case in.convert:
			m.Value = plain
		default:
			in.warned = true
			fmt.Fprintf(in.notes, "warning: line %d: %s is kept as it is, though it looks like "+
				"MongoDB's Extended JSON: --extended-json converts such values\n", r.Line, m.Name)
		}
	}
	return r, nil
}

// maxUnwrapDepth limits the recursion of unwrapAll. The nodes refuse more deeply nested values anyway.
const maxUnwrapDepth = 128

// unwrapAll recursively replaces each Extended JSON wrapper in value, such as {"$numberLong": "1"}, with
// its plain value.
func unwrapAll(value jsontext.Value, date dateFormat, depth int) (plain jsontext.Value, changed bool) {
	kind := value.Kind()
	if kind != '{' && kind != '[' || depth > maxUnwrapDepth || !bytes.Contains(value, []byte(`"$`)) {
		return value, false
	}
	inner := func(v jsontext.Value) jsontext.Value {
		v, unwrapped := unwrapAll(v, date, depth+1)
		changed = changed || unwrapped
		return v
	}
	if kind == '[' {
		var all [][]byte
		for _, element := range elements(value) {
			all = append(all, inner(element))
		}
		return fmt.Appendf(nil, "[%s]", bytes.Join(all, []byte(","))), changed
	}
	members, _ := row.ParseObject(value) // value is known to be a valid object
	for i := range members {
		members[i].Value = inner(members[i].Value)
	}
	if len(members) == 1 {
		if plain := unwrap(members[0], date); plain != nil {
			return plain, true
		}
	}
	return row.AppendObject(nil, members), changed
}

// unwrap returns the plain value of an Extended JSON wrapper whose only member is m. It returns nil if m is
// not a known wrapper.
func unwrap(m row.Member, date dateFormat) jsontext.Value {
	isText := m.Value.Kind() == '"'
	switch m.Name {
	case "$numberInt", "$numberLong", "$numberDouble", "$numberDecimal":
		if number := jsontext.Value(row.Unquote(m.Value)); isText && number.Kind() == '0' && number.IsValid() {
			return number
		}
	case "$date":
		return date(m.Value)
	case "$oid", "$uuid", "$symbol":
	default:
		return nil
	}
	// Strings stay strings. This includes the numbers NaN and Infinity, which JSON cannot represent.
	if isText {
		return m.Value
	}
	return nil
}

const (
	// legacyDate is the layout of dates in version 1 of Extended JSON. Its offset has no colon.
	legacyDate = "2006-01-02T15:04:05-0700"
	// millisecondDate has a fixed length, so that dates in UTC sort as text.
	millisecondDate = "2006-01-02T15:04:05.000Z07:00"
)

// A dateFormat returns the value of $date as a JSON string, or nil if the value is not a date.
type dateFormat func(jsontext.Value) jsontext.Value

// idDate is the dateFormat for dates that are used as document ids. Its output must never change, or
// importing a file again would duplicate its documents.
func idDate(value jsontext.Value) jsontext.Value {
	if ms, err := strconv.ParseInt(string(value), 10, 64); err == nil {
		return row.Quote(time.UnixMilli(ms).UTC().Format(time.RFC3339Nano))
	}
	if value.Kind() != '"' {
		return nil
	}
	if at, err := time.Parse(legacyDate, row.Unquote(value)); err == nil {
		return row.Quote(at.UTC().Format(time.RFC3339Nano))
	}
	return value
}

// sortableDate is the dateFormat for all dates except those in a document's id. It writes UTC with exactly
// three fractional digits, so that sorting dates as text puts them in chronological order. A date with more
// than millisecond precision keeps its digits.
func sortableDate(value jsontext.Value) jsontext.Value {
	text := idDate(value)
	at, err := time.Parse(time.RFC3339, row.Unquote(text))
	if err != nil || !at.Equal(at.Truncate(time.Millisecond)) {
		return text
	}
	return row.Quote(at.UTC().Format(millisecondDate))
}

// The size of a UUID, and its subtypes in BSON.
const (
	uuidBytes         = 16
	subtypeLegacyUUID = 3
	subtypeUUID       = 4
)

// parseBinary decodes a $binary of either version of Extended JSON. For any other value, data is nil.
func parseBinary(value jsontext.Value) (data []byte, subtype uint64) {
	var r row.Row
	// If value is not an object, members stays empty and the lookups below fail.
	r.Members, _ = row.ParseObject(value)
	encoded, kind := r.TakePath("$binary.base64"), r.TakePath("$binary.subType")
	if encoded == nil {
		encoded, kind = r.Take("$binary"), r.Take("$type")
	}
	subtype, err := strconv.ParseUint(row.Unquote(kind), 16, 8)
	if err != nil || len(r.Members) > 0 {
		return nil, 0
	}
	if data, err = base64.StdEncoding.DecodeString(row.Unquote(encoded)); err != nil {
		return nil, 0
	}
	return data, subtype
}
