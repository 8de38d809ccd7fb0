package transfer

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// The responses of APIs, and GeoJSON, are one object with the records in an array, possibly within
// other objects. Such a file is read as a stream, since it may exceed maxRecord.

// An envelope describes a file that is one JSON object.
type envelope struct {
	names  []string // of its members
	arrays []string // the paths of its arrays of objects
}

// readEnvelope returns nil if a file is not one JSON object, or is a DataFrame with a schema.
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
		if _, notIndex := strconv.Atoi(name); ofObjects && notIndex != nil { // that would be a cell of a DataFrame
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

// walkMembers calls visit before the value of each member of the next object, and of the objects in
// it. visit must consume the value if it is an array, unless it stops the walk there.
func walkMembers(
	d *jsontext.Decoder, prefix string, visit func(path, name string) (stop bool, err error),
) (stopped bool, err error) {
	if d.PeekKind() != '{' {
		return false, errNotObject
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

// findRecords returns the path of the records, or "" if the rows of the file are at its top. An object
// with an id is one row. needsID says whether a row without one would be rejected.
func (im *importer) findRecords(format format, needsID bool) (path string, err error) {
	if im.Records != "" || format == formatJSONLines && !needsID {
		return im.Records, nil
	}
	e := readEnvelope(im.src.text())
	ids := slices.Concat([]string{idMember, "id", im.IDColumn}, im.model.ids())
	switch {
	case e == nil || e.arrays == nil || findColumn(e.names, ids...) >= 0:
		return "", nil
	case len(e.arrays) == 1:
		fmt.Fprintf(im.notes, "The rows are the elements of the array %s.\n", e.arrays[0])
		return e.arrays[0], nil
	case needsID:
		return "", fmt.Errorf("the file is one object without an id, and has %s: --records names the one with the rows",
			e.listArrays())
	}
	fmt.Fprintf(im.notes, "warning: the file is read as a single row, but has %s: --records names one with rows\n",
		e.listArrays())
	return "", nil
}

// listArrays names the first arrays of objects in a message.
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

// openRecords returns the elements of the array at a path of the file's object.
func openRecords(src *source, path string) (rowReader, error) {
	feed := &lineCounter{Reader: src.text(), line: 1}
	in := &jsonValues{feed: feed, decoder: jsontext.NewDecoder(feed), array: true}
	found, err := walkMembers(in.decoder, "", func(at, _ string) (stop bool, err error) {
		feed.recordBytes = 0
		if in.decoder.PeekKind() != '[' {
			return false, nil
		}
		if at == path {
			return true, nil
		}
		feed.recordBytes = math.MinInt // it is not kept
		return false, in.decoder.SkipValue()
	})
	switch {
	case found:
		return in, nil
	case err != nil && !errors.Is(err, errNotObject):
		return nil, in.wrap(err)
	}
	return nil, &OptionError{"--records",
		fmt.Sprintf("the file has no array at %s; it has %s", path, readEnvelope(src.text()).listArrays())}
}
