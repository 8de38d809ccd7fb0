package transfer

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// row is one record of a file or of the store: a JSON object.
type row struct {
	line    int    // where it starts in the file
	id      string // of a row that is imported; "" = it has none
	members []member
	columns []string  // of the table that the row is from; nil = it is from none
	vector  []float32 // a member that is not needed as text
	change  *change   // instead of members: a statement of a dump
	err     error     // why the row cannot be used; the next ones can
}

// member is a name with its value.
type member struct {
	name   string
	quoted jsontext.Value // the name, as it is written
	value  jsontext.Value
}

func newMember(name string, value jsontext.Value) member { return member{name, quote(name), value} }

// rows is a sequence of rows. At the end, next returns io.EOF.
type rows interface{ next() (row, error) }

// size returns about how many bytes a row takes in a request.
func (r *row) size() int {
	n := 6 * len(r.vector)
	if r.change != nil {
		n += len(r.change.sql)
		for _, value := range r.change.values {
			n += len(value)
		}
	}
	for _, m := range r.members {
		n += len(m.name) + len(m.value) + 8
	}
	return n
}

// take removes the first of the named members that exists, and returns its value; nil if
// there is none, or null.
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

// find returns the place of the first of the named members that exists, or -1.
func (r *row) find(names ...string) int {
	return find(len(r.members), func(i int) string { return r.members[i].name }, names)
}

// findColumn returns the place of the first of the wanted columns that exists, or -1.
func findColumn(names []string, wanted ...string) int {
	return find(len(names), func(i int) string { return names[i] }, wanted)
}

// find returns the place of the first wanted name among n others, or -1. A name with
// other upper and lower case letters counts if the exact one is absent.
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

// quote returns a text as a JSON string.
func quote(text string) jsontext.Value {
	quoted, _ := jsontext.AppendQuote(nil, text) // the error is about wrong bytes, which are replaced
	return quoted
}

// unquote returns the text of a JSON string.
func unquote(value jsontext.Value) string {
	text, _ := jsontext.AppendUnquote(nil, value) // as above
	return string(text)
}

var errNoObject = errors.New("is not a JSON object")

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
		return nil, errNoObject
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
