package formats

import (
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// API responses and GeoJSON files consist of a single JSON object, with the records in an array that may be
// nested in further objects. Such a file is parsed as a stream, since the object may exceed MaxRecord.

// An envelope describes a file that is one JSON object.
type envelope struct {
	names  []string // the names of the top-level members
	arrays []string // the dotted paths of all arrays of objects
}

// readEnvelope scans text and describes its top-level object. It returns nil if text is not a single JSON
// object, or is a pandas DataFrame with a schema.
func readEnvelope(text io.Reader) *envelope {
	var (
		e       envelope
		d       = jsontext.NewDecoder(text)
		isFrame bool
	)
	_, err := walkMembers(d, "", func(path, name string) (stop bool, err error) {
		isFrame = isFrame || name == "pandas_version"
		if path == name {
			e.names = append(e.names, name)
		}
		if d.PeekKind() != '[' {
			return false, nil
		}
		ofObjects, err := skipArray(d)
		// Ignore an array under an integer name, because it is probably a cell of a pandas DataFrame.
		if _, notIndex := strconv.Atoi(name); ofObjects && notIndex != nil {
			e.arrays = append(e.arrays, path)
		}
		return false, err
	})
	if err != nil || isFrame {
		return nil
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return nil
	}
	return &e
}

// walkMembers reads the next object from d and calls visit for each member, including the members of nested
// objects. During the call, d is positioned before the member's value. If that value is an array, visit
// must either consume it or stop the walk.
func walkMembers(
	d *jsontext.Decoder, prefix string, visit func(path, name string) (stop bool, err error),
) (stopped bool, err error) {
	if d.PeekKind() != '{' {
		return false, row.ErrNotObject
	}
	if _, err := d.ReadToken(); err != nil {
		return false, err
	}
	for d.PeekKind() != '}' {
		token, err := d.ReadToken()
		if err != nil {
			return false, err
		}
		name := token.String()
		kind := d.PeekKind()
		stopped, err = visit(prefix+name, name)
		switch {
		case stopped || err != nil, kind == '[':
		case kind == '{':
			stopped, err = walkMembers(d, prefix+name+".", visit)
		default:
			err = d.SkipValue()
		}
		if stopped || err != nil {
			return stopped, err
		}
	}
	_, err = d.ReadToken()
	return false, err
}

// skipArray consumes an array, and reports whether its first element is an object.
func skipArray(d *jsontext.Decoder) (ofObjects bool, err error) {
	_, err = d.ReadToken()
	ofObjects = d.PeekKind() == '{'
	for err == nil && d.PeekKind() != ']' {
		err = d.SkipValue()
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	return ofObjects, err
}

// findRecords returns the path of the array that holds the rows of a JSON file, or "" if the rows are at
// the top level. A top-level object that has an id is itself a single row. needsID is true if rows without
// an id would be rejected.
func (s *Input) findRecords(needsID bool) (path string, err error) {
	if s.options.Records != "" || s.Format == JSONLines && !needsID {
		return s.options.Records, nil
	}
	e := readEnvelope(s.Text())
	ids := slices.Concat([]string{row.IDMember, "id", s.options.IDColumn}, s.target.Kind.ids())
	switch {
	case e == nil || e.arrays == nil || row.FindColumn(e.names, ids...) >= 0:
		return "", nil
	case len(e.arrays) == 1:
		fmt.Fprintf(s.notes, "The rows are the elements of the array %s.\n", e.arrays[0])
		return e.arrays[0], nil
	case needsID:
		return "", fmt.Errorf("the file is one object without an id, and has %s: --records names the one with the rows",
			e.listArrays())
	}
	fmt.Fprintf(s.notes, "warning: the file is read as a single row, but has %s: --records names one with rows\n",
		e.listArrays())
	return "", nil
}

// listArrays lists up to ten of the file's arrays of objects, for use in a message.
func (e *envelope) listArrays() string {
	const most = 10
	switch {
	case e == nil || e.arrays == nil:
		return "no array of objects within an object"
	case len(e.arrays) > most:
		return "the arrays " + strings.Join(e.arrays[:most], ", ") + " and others"
	}
	return "the arrays " + strings.Join(e.arrays, ", ")
}

// openRecords returns a reader for the elements of the array at the given dotted path in the file's
// top-level object.
func openRecords(src *Input, path string) (row.Reader, error) {
	feed := &lineCounter{Reader: src.Text(), line: 1}
	in := &jsonValues{feed: feed, decoder: jsontext.NewDecoder(feed), array: true}
	found, err := walkMembers(in.decoder, "", func(at, _ string) (stop bool, err error) {
		feed.recordBytes = 0
		if in.decoder.PeekKind() != '[' {
			return false, nil
		}
		if at == path {
			return true, nil
		}
		// Lift the size limit for this array, because it is skipped rather than held in memory.
		feed.recordBytes = math.MinInt
		return false, in.decoder.SkipValue()
	})
	switch {
	case found:
		return in, nil
	case err != nil && !errors.Is(err, row.ErrNotObject):
		return nil, in.wrap(err)
	}
	return nil, usage.Invalidf("--records",
		"the file has no array at %s; it has %s", path, readEnvelope(src.Text()).listArrays())
}
