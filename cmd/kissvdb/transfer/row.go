package transfer

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A row is one record of a file or of the store: a JSON object.
type row struct {
	// line is the line on which the row starts in the file, or 0 if the row comes from a backup.
	line int
	// id is the id under which the row is imported, or empty if it has none.
	id      string
	members []member
	// wrapped holds the row's members as they were before the wrappers of MongoDB's Extended JSON were
	// converted to plain values. It is nil if the row was not converted.
	wrapped []member
	// columns lists the column names of the CSV file that the row comes from. It is nil for other formats.
	columns []string
	// vector is the row's vector if it is already decoded. It is then not among the members.
	vector []float32
	// stmt is set instead of members if the row is an SQL statement.
	stmt *dumpStatement
	// err is the reason why this row is rejected. It does not affect later rows.
	err error
}

// A member is a name and value of a JSON object.
type member struct {
	name   string
	quoted jsontext.Value // the name as a JSON string, with its original escapes
	value  jsontext.Value
}

// newMember returns a member with the given name and value.
func newMember(name string, value jsontext.Value) member { return member{name, quote(name), value} }

// A rowReader yields rows. At the end, next returns io.EOF.
type rowReader interface{ next() (row, error) }

// rowFunc adapts a function to the rowReader interface.
type rowFunc func() (row, error)

// next implements Reader.
func (f rowFunc) next() (row, error) { return f() }

// size estimates the bytes that the row adds to a request.
func (r *row) size() int {
	n := 6 * len(r.vector)
	if r.stmt != nil {
		n += len(r.stmt.sql)
		for _, value := range r.stmt.values {
			n += len(value)
		}
	}
	for _, m := range r.members {
		n += len(m.name) + len(m.value) + 8
	}
	return n
}

// take removes the first of the named members that exists and returns its value, or nil
// if it is missing or null.
func (r *row) take(names ...string) jsontext.Value {
	i := r.find(names...)
	if i < 0 {
		return nil
	}
	value := r.members[i].value
	r.members = slices.Concat(r.members[:i], r.members[i+1:])
	if value.Kind() == 'n' {
		return nil
	}
	return value
}

// takePath is like take, but if no member is named path, it treats path as a dotted path into nested
// objects. A nested object that becomes empty is removed too.
func (r *row) takePath(path string) jsontext.Value {
	name, rest, nested := strings.Cut(path, ".")
	i := r.find(name)
	if !nested || i < 0 || r.find(path) >= 0 {
		return r.take(path)
	}
	var inner row
	// If the value is not an object, members stays empty and nothing is found.
	inner.members, _ = parseObject(r.members[i].value)
	value := inner.takePath(rest)
	switch {
	case value == nil:
	case len(inner.members) == 0:
		r.take(name)
	default:
		r.members = slices.Clone(r.members)
		r.members[i].value = appendObject(nil, inner.members)
	}
	return value
}

// at returns the value at path, like takePath, but does not remove it from the row.
func (r *row) at(path string) jsontext.Value { return (&row{members: r.members}).takePath(path) }

// find returns the index of the first of the named members that exists, or -1.
func (r *row) find(names ...string) int {
	return find(len(r.members), func(i int) string { return r.members[i].name }, names)
}

// findColumn returns the index of the first of the wanted columns that exists, or -1.
func findColumn(names []string, wanted ...string) int {
	return find(len(names), func(i int) string { return names[i] }, wanted)
}

// find searches the names name(0) to name(n-1) for each wanted name in turn. It returns the index of the
// first match, or -1. For each wanted name, an exact match is preferred to a case-insensitive match.
func find(n int, name func(int) string, wanted []string) int {
	for _, want := range wanted {
		for _, same := range []func(a, b string) bool{func(a, b string) bool { return a == b }, strings.EqualFold} {
			for i := range n {
				if same(name(i), want) {
					return i
				}
			}
		}
	}
	return -1
}

// appendObject appends the members as a JSON object.
func appendObject(dst []byte, members []member) []byte {
	dst = append(dst, '{')
	for i, m := range members {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(append(append(dst, m.quoted...), ':'), m.value...)
	}
	return append(dst, '}')
}

// quote returns text as a JSON string.
func quote(text string) jsontext.Value {
	quoted, _ := jsontext.AppendQuote(nil, text) // the only error is invalid UTF-8, which is replaced
	return quoted
}

// unquote returns the text of a JSON string.
func unquote(value jsontext.Value) string {
	text, _ := jsontext.AppendUnquote(nil, value) // invalid UTF-8 is replaced, and a non-string yields ""
	return string(text)
}

// errNotObject is the error for a JSON value that should be an object.
var errNotObject = errors.New("is not a JSON object")

// parseObject returns the members of a JSON object.
func parseObject(text []byte) ([]member, error) {
	d := jsontext.NewDecoder(bytes.NewReader(text))
	members, err := readObject(d)
	if err != nil {
		return nil, err
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return nil, errors.New("has more text after the JSON object")
	}
	return members, nil
}

// readObject reads the next object of a decoder.
func readObject(d *jsontext.Decoder) ([]member, error) {
	if kind := d.PeekKind(); kind != '{' {
		if err := d.SkipValue(); err != nil {
			return nil, err
		}
		return nil, errNotObject
	}
	if _, err := d.ReadToken(); err != nil {
		return nil, err
	}
	var members []member
	for d.PeekKind() != '}' {
		name, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		m := member{name: unquote(name), quoted: slices.Clone(name)}
		value, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		m.value = slices.Clone(value)
		members = append(members, m)
	}
	_, err := d.ReadToken()
	return members, err
}

// clip shortens a value for a message.
func clip[T ~string | ~[]byte](value T) string {
	const limit = 40
	if len(value) > limit {
		return strings.ToValidUTF8(string(value[:limit]), "") + "..."
	}
	return string(value)
}

// needsOwnBatch reports whether the row must be a transaction of its own.
func (r *row) needsOwnBatch() bool { return r.stmt != nil && r.stmt.then != nil }

// required reports whether the import must stop if the row fails, as for a CREATE TABLE.
func (r *row) required() bool {
	if r.stmt == nil || r.stmt.values != nil {
		return false
	}
	word := syntax.FirstWord(r.stmt.sql)
	return word != "INSERT" && word != "REPLACE" || r.stmt.beforeDeletion
}

// beginsBatch reports whether the row must be the first of its transaction. A DROP TABLE is, so that the statements
// which put another table in its place are committed with it.
func (r *row) beginsBatch() bool {
	if r.stmt == nil {
		return false
	}
	_, drops := syntax.DroppedTable(r.stmt.sql)
	return drops || r.needsOwnBatch()
}
