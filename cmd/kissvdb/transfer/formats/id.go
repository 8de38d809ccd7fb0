package formats

import (
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// An idReader wraps a row.Reader and sets the id of each row, either from one of its fields or by generating
// it.
type idReader struct {
	row.Reader
	// names lists the fields that may hold the id, in order of preference.
	names []string
	// stripsID reports whether the named id field is removed from the row's data.
	stripsID func(name string) bool
	// prefix is the prefix of generated ids. If it is empty, ids are taken from the rows.
	prefix string
	n      int
}

func (in *idReader) Next() (row.Row, error) {
	r, err := in.Reader.Next()
	in.n++
	switch {
	case err != nil, r.Err != nil:
	case in.prefix != "":
		r.ID = fmt.Sprintf("%s-%09d", in.prefix, in.n) // zero-padded so that the ids sort in file order
	case r.ID == "":
		r.Err = in.identify(&r)
	}
	return r, err
}

func (in *idReader) identify(r *row.Row) (err error) {
	source := r
	if r.Wrapped != nil {
		source = &row.Row{Members: r.Wrapped}
	}
	i := r.Find(in.names...)
	if i < 0 {
		// No field has the name given by --id-column, so try the name as a dotted path to a nested field.
		r.ID, err = idText(source.At(in.names[0]))
		return err
	}
	r.ID, err = idText(source.Members[i].Value)
	if in.stripsID(r.Members[i].Name) {
		r.Members = slices.Delete(r.Members, i, i+1)
	}
	return err
}

// idText returns an id as text: a string's contents, or a number as it is written.
func idText(value jsontext.Value) (string, error) {
	switch value.Kind() {
	case 0, 'n':
		return "", row.ErrNoID
	case '"':
		return row.Unquote(value), nil
	case '0':
		return string(value), nil
	}
	switch data, subtype := parseBinary(value); {
	case len(data) == uuidBytes && subtype == subtypeUUID:
		return fmt.Sprintf("%x-%x-%x-%x-%x", data[:4], data[4:6], data[6:8], data[8:10], data[10:]), nil
	case len(data) == uuidBytes && subtype == subtypeLegacyUUID:
		return "", errors.New("the id is a UUID of subtype 3, whose byte order depends on the driver that wrote it: " +
			"--id-column names another id, and --new-ids generates ids")
	}
	if plain, changed := unwrapAll(value, idDate, 0); changed {
		return idText(plain)
	}
	return "", fmt.Errorf("the id must be text or a number, not %s", row.Clip(value))
}
