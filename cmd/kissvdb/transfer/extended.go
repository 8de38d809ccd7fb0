package transfer

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/go-json-experiment/json/jsontext"
)

// extendedRows turns the wrappers of MongoDB's Extended JSON into plain values. Our own exports may
// have members of those names, but their _id is always a string. So only a row with another _id is
// known to be of MongoDB.
type extendedRows struct {
	rowReader
	convert bool // the file is of MongoDB
	warned  bool
	notes   io.Writer
}

func (in *extendedRows) next() (row, error) {
	r, err := in.rowReader.next()
	if err != nil || r.err != nil {
		return r, err
	}
	id := slices.IndexFunc(r.members, func(m member) bool { return m.name == idMember })
	in.convert = in.convert || id >= 0 && r.members[id].value.Kind() != '"'
	for i := 0; i < len(r.members) && (in.convert || !in.warned); i++ {
		m := &r.members[i]
		plain, changed := unwrapAll(m.value, 0)
		switch {
		case !changed:
		case in.convert:
			m.value = plain
		default:
			in.warned = true
			fmt.Fprintf(in.notes, "warning: line %d: %s is kept as it is, though it looks like "+
				"MongoDB's Extended JSON: --extended-json converts such values\n", r.line, m.name)
		}
	}
	return r, nil
}

// maxUnwrapDepth is the nesting beyond which the nodes refuse a value.
const maxUnwrapDepth = 128

// unwrapAll returns a value in which each wrapper is replaced.
func unwrapAll(value jsontext.Value, depth int) (plain jsontext.Value, changed bool) {
	kind := value.Kind()
	if kind != '{' && kind != '[' || depth > maxUnwrapDepth || !bytes.Contains(value, []byte(`"$`)) {
		return value, false
	}
	inner := func(v jsontext.Value) jsontext.Value {
		v, unwrapped := unwrapAll(v, depth+1)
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
	members, _ := parseObject(value) // it is valid
	for i := range members {
		members[i].value = inner(members[i].value)
	}
	if len(members) == 1 {
		if plain := unwrap(members[0]); plain != nil {
			return plain, true
		}
	}
	return appendObject(nil, members), changed
}

// legacyDate is the layout of dates in version 1 of Extended JSON. Its offset is not that of RFC 3339.
const legacyDate = "2006-01-02T15:04:05-0700"

// unwrap returns the plain value for the only member of an object, or nil if that is no wrapper.
func unwrap(m member) jsontext.Value {
	isText := m.value.Kind() == '"'
	switch m.name {
	case "$numberInt", "$numberLong", "$numberDouble", "$numberDecimal":
		if number := jsontext.Value(unquote(m.value)); isText && number.Kind() == '0' && number.IsValid() {
			return number
		}
	case "$date":
		if ms, err := strconv.ParseInt(string(m.value), 10, 64); err == nil {
			return quote(time.UnixMilli(ms).UTC().Format(time.RFC3339Nano))
		}
		if at, err := time.Parse(legacyDate, unquote(m.value)); err == nil {
			return quote(at.UTC().Format(time.RFC3339Nano))
		}
	case "$oid", "$uuid", "$symbol":
	default:
		return nil
	}
	if isText { // also NaN and Infinity, which JSON lacks
		return m.value
	}
	return nil
}
