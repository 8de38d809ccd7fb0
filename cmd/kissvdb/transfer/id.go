package transfer

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/client"
)

var errNoID = errors.New("has no id: --id-column names the column that has it, and --new-ids generates ids")

// An idReader wraps a rowReader and sets the id of each row, either from one of its fields or by generating
// it.
type idReader struct {
	rowReader
	// names lists the fields that may hold the id, in order of preference.
	names []string
	// stripsID reports whether the named id field is removed from the row's data.
	stripsID func(name string) bool
	// prefix is the prefix of generated ids. If it is empty, ids are taken from the rows.
	prefix string
	n      int
}

func (in *idReader) next() (row, error) {
	r, err := in.rowReader.next()
	in.n++
	switch {
	case err != nil, r.err != nil:
	case in.prefix != "":
		r.id = fmt.Sprintf("%s-%09d", in.prefix, in.n) // zero-padded so that the ids sort in file order
	case r.id == "":
		r.err = in.identify(&r)
	}
	return r, err
}

func (in *idReader) identify(r *row) (err error) {
	source := r
	if r.wrapped != nil {
		source = &row{members: r.wrapped}
	}
	i := r.find(in.names...)
	if i < 0 {
		// No field has the name given by --id-column, so try the name as a dotted path to a nested field.
		r.id, err = idText(source.at(in.names[0]))
		return err
	}
	r.id, err = idText(source.members[i].value)
	if in.stripsID(r.members[i].name) {
		r.members = slices.Delete(r.members, i, i+1)
	}
	return err
}

// idText returns an id as text: a string's contents, or a number as it is written.
func idText(value jsontext.Value) (string, error) {
	switch value.Kind() {
	case 0, 'n':
		return "", errNoID
	case '"':
		return unquote(value), nil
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
	return "", fmt.Errorf("the id must be text or a number, not %s", clip(value))
}

// idLines maps each imported id to its line number, to detect duplicate ids. It stores only a hash of the
// id.
type idLines struct {
	seed  maphash.Seed
	lines map[uint64]int
}

func newIDLines() idLines { return idLines{maphash.MakeSeed(), map[uint64]int{}} }

// add records the id of r. If an earlier row had the same id, add returns that row's line and true.
func (s idLines) add(r *row) (line int, replaces bool) {
	if r.id == "" || r.line == 0 || r.err != nil {
		return 0, false
	}
	hash := maphash.String(s.seed, r.id)
	line, replaces = s.lines[hash]
	s.lines[hash] = r.line
	return line, replaces
}

// An idSet holds the hashes of ids.
type idSet map[[16]byte]bool

func hashID(id string) [16]byte {
	sum := sha256.Sum256([]byte(id))
	return [16]byte(sum[:])
}

func (s idSet) has(id string) bool { return len(s) > 0 && s[hashID(id)] }

// readIDs returns the ids of all items that already exist in the cluster at the import destination m.
func readIDs(ctx context.Context, c *client.Client, m model) (idSet, error) {
	ids := idSet{}
	for r, err := range m.read(ctx, c) {
		if err != nil {
			return nil, err
		}
		ids[hashID(unquote(r.members[0].value))] = true
	}
	return ids, nil
}
