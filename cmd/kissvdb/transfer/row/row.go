// Package row defines the unit of a transfer: a JSON object, or else an SQL statement.
//
//	row.go       rows, their members, and JSON
//	reserved.go  the members that have a meaning, such as ids and vectors
//	sql.go       SQL statements, and SQL values as JSON, literals and parameters
package row

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A Row is one record of a file or of the store: a JSON object.
type Row struct {
	// Line is the line on which the row starts in the file, or 0 if the row comes from a backup.
	Line int
	// ID is the id under which the row is imported, or empty if it has none.
	ID      string
	Members []Member
	// Wrapped holds the row's members as they were before the wrappers of MongoDB's Extended JSON were
	// converted to plain values. It is nil if the row was not converted.
	Wrapped []Member
	// Columns lists the column names of the CSV file that the row comes from. It is nil for other formats.
	Columns []string
	// Vector is the row's vector if it is already decoded. It is then not among the members.
	Vector []float32
	// Statement is set instead of members if the row is an SQL statement.
	Statement *Statement
	// Err is the reason why this row is rejected. It does not affect later rows.
	Err error
}

// A Member is a name and value of a JSON object.
type Member struct {
	Name   string
	Quoted jsontext.Value // the name as a JSON string, with its original escapes
	Value  jsontext.Value
}

// NewMember returns a member with the given name and value.
func NewMember(name string, value jsontext.Value) Member { return Member{name, Quote(name), value} }

// A Reader yields rows. At the end, next returns io.EOF.
type Reader interface{ Next() (Row, error) }

// ReaderFunc adapts a function to the Reader interface.
type ReaderFunc func() (Row, error)

// Next implements Reader.
func (f ReaderFunc) Next() (Row, error) { return f() }

// Size estimates the bytes that the row adds to a request.
func (r *Row) Size() int {
	n := 6 * len(r.Vector)
	if r.Statement != nil {
		n += len(r.Statement.SQL)
		for _, value := range r.Statement.Values {
			n += len(value)
		}
	}
	for _, m := range r.Members {
		n += len(m.Name) + len(m.Value) + 8
	}
	return n
}

// Take removes the first of the named members that exists and returns its value, or nil
// if it is missing or null.
func (r *Row) Take(names ...string) jsontext.Value {
	i := r.Find(names...)
	if i < 0 {
		return nil
	}
	value := r.Members[i].Value
	r.Members = slices.Concat(r.Members[:i], r.Members[i+1:])
	if value.Kind() == 'n' {
		return nil
	}
	return value
}

// TakePath is like take, but if no member is named path, it treats path as a dotted path into nested
// objects. A nested object that becomes empty is removed too.
func (r *Row) TakePath(path string) jsontext.Value {
	name, rest, nested := strings.Cut(path, ".")
	i := r.Find(name)
	if !nested || i < 0 || r.Find(path) >= 0 {
		return r.Take(path)
	}
	var inner Row
	// If the value is not an object, members stays empty and nothing is found.
	inner.Members, _ = ParseObject(r.Members[i].Value)
	value := inner.TakePath(rest)
	switch {
	case value == nil:
	case len(inner.Members) == 0:
		r.Take(name)
	default:
		r.Members = slices.Clone(r.Members)
		r.Members[i].Value = AppendObject(nil, inner.Members)
	}
	return value
}

// At returns the value at path, like TakePath, but does not remove it from the row.
func (r *Row) At(path string) jsontext.Value { return (&Row{Members: r.Members}).TakePath(path) }

// Find returns the index of the first of the named members that exists, or -1.
func (r *Row) Find(names ...string) int {
	return find(len(r.Members), func(i int) string { return r.Members[i].Name }, names)
}

// FindColumn returns the index of the first of the wanted columns that exists, or -1.
func FindColumn(names []string, wanted ...string) int {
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

// AppendObject appends the members as a JSON object.
func AppendObject(dst []byte, members []Member) []byte {
	dst = append(dst, '{')
	for i, m := range members {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(append(append(dst, m.Quoted...), ':'), m.Value...)
	}
	return append(dst, '}')
}

// Quote returns text as a JSON string.
func Quote(text string) jsontext.Value {
	quoted, _ := jsontext.AppendQuote(nil, text) // the only error is invalid UTF-8, which is replaced
	return quoted
}

// Unquote returns the text of a JSON string.
func Unquote(value jsontext.Value) string {
	text, _ := jsontext.AppendUnquote(nil, value) // invalid UTF-8 is replaced, and a non-string yields ""
	return string(text)
}

// ErrNotObject is the error for a JSON value that should be an object.
var ErrNotObject = errors.New("is not a JSON object")

// ParseObject returns the members of a JSON object.
func ParseObject(text []byte) ([]Member, error) {
	d := jsontext.NewDecoder(bytes.NewReader(text))
	members, err := ReadObject(d)
	if err != nil {
		return nil, err
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return nil, errors.New("has more text after the JSON object")
	}
	return members, nil
}

// ReadObject reads the next object of a decoder.
func ReadObject(d *jsontext.Decoder) ([]Member, error) {
	if kind := d.PeekKind(); kind != '{' {
		if err := d.SkipValue(); err != nil {
			return nil, err
		}
		return nil, ErrNotObject
	}
	if _, err := d.ReadToken(); err != nil {
		return nil, err
	}
	var members []Member
	for d.PeekKind() != '}' {
		name, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		m := Member{Name: Unquote(name), Quoted: slices.Clone(name)}
		value, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		m.Value = slices.Clone(value)
		members = append(members, m)
	}
	_, err := d.ReadToken()
	return members, err
}

// Clip shortens a value for a message.
func Clip[T ~string | ~[]byte](value T) string {
	const limit = 40
	if len(value) > limit {
		return strings.ToValidUTF8(string(value[:limit]), "") + "..."
	}
	return string(value)
}

// NeedsOwnBatch reports whether the row must be a transaction of its own.
func (r *Row) NeedsOwnBatch() bool { return r.Statement != nil && r.Statement.Then != nil }

// Required reports whether the import must stop if the row fails, as for a CREATE TABLE.
func (r *Row) Required() bool {
	if r.Statement == nil || r.Statement.Values != nil {
		return false
	}
	word := syntax.FirstWord(r.Statement.SQL)
	return word != "INSERT" && word != "REPLACE" || r.Statement.BeforeDeletion
}

// BeginsBatch reports whether the row must be the first of its transaction. A DROP TABLE is, so that the statements
// which put another table in its place are committed with it.
func (r *Row) BeginsBatch() bool {
	if r.Statement == nil {
		return false
	}
	_, drops := syntax.DroppedTable(r.Statement.SQL)
	return drops || r.NeedsOwnBatch()
}
