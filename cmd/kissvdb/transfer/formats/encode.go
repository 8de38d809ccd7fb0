package formats

import (
	"bufio"
	"errors"
	"io"
	"iter"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// An Encoder writes rows in a format that Open reads back.
type Encoder struct {
	Format Format
	table  tableWriter // used only for CSV and TSV
}

// NewEncoder returns the Encoder for a file at path, which is "-" for standard output. Of the options, it uses Format,
// Dialect and Plain. The only Dialect is "postgres", which implies Plain.
func NewEncoder(path string, o Options, target Target) (*Encoder, error) {
	f, err := outputFormat(path, o, target.Kind)
	if err == nil && (target.Kind != KindTable || !f.IsDump()) {
		err = checkFormat(f, target.Kind)
	}
	if err != nil {
		return nil, err
	}
	if path == "-" && (f == NPY || f == SQLite) {
		return nil, usage.Invalid("--format", string(f)+" needs a file: name it with -o")
	}
	e := &Encoder{f, tableWriter{delimiter: ",", plain: o.Plain, postgres: o.Dialect == DialectPostgres, sql: target.Table}}
	if ids := target.Kind.ids(); ids != nil {
		e.table.idName = ids[0]
	}
	return e, nil
}

// outputFormat returns the format of a file to write. A dialect implies CSV for standard output, and for a name that promises
// no other content, as .gz or .xlsx would.
func outputFormat(path string, o Options, kind Kind) (Format, error) {
	f, err := findFormat(o.Format, path, kind)
	extension := strings.ToLower(filepath.Ext(path))
	switch {
	case o.Dialect == "":
	case o.Dialect != DialectPostgres:
		return "", usage.Invalidf("--dialect", "must be %s for an export, not %q", DialectPostgres, o.Dialect)
	case o.Format == "" && (extension == "" || extension == ".txt"):
		return findFormat(string(CSV), path, kind)
	case err == nil && f != CSV && f != TSV:
		return "", usage.Invalid("--dialect", "is for csv and tsv, but the --format is "+string(f))
	}
	return f, err
}

// Encode writes rows. The format must be JSON Lines, JSON, CSV or TSV.
func (e *Encoder) Encode(to io.Writer, rows iter.Seq2[row.Row, error]) error {
	data := func(yield func(row.Row, error) bool) {
		for r, err := range rows {
			if r.Vector != nil {
				r.Members = slices.Insert(r.Members, 1, vectorMember(r.Vector))
			}
			if !yield(r, err) {
				return
			}
		}
	}
	out := bufio.NewWriterSize(to, 64<<10)
	var err error
	switch e.Format {
	case TSV:
		e.table.delimiter = "\t"
		err = e.table.encode(out, data)
	case CSV:
		err = e.table.encode(out, data)
	case JSON:
		err = encodeJSON(out, "[\n", ",\n", "\n]\n", data)
	default:
		err = encodeJSON(out, "", "\n", "\n", data)
	}
	return errors.Join(err, out.Flush())
}

// encodeJSON writes each row as a JSON object. The three string arguments are the text to write before the
// first object, between two objects, and after the last object.
func encodeJSON(out *bufio.Writer, before, between, after string, data iter.Seq2[row.Row, error]) error {
	var object []byte
	for r, err := range data {
		if err != nil {
			return err
		}
		if object == nil {
			_, _ = out.WriteString(before) // a write error is reported by a later Write or Flush
		} else {
			_, _ = out.WriteString(between)
		}
		object = row.AppendObject(object[:0], r.Members)
		if _, err := out.Write(object); err != nil {
			return err
		}
	}
	if object == nil {
		if before != "" {
			_, _ = out.WriteString("[]\n") // a write error is reported by Flush
		}
		return nil
	}
	_, err := out.WriteString(after)
	return err
}

// vectorMember encodes vector as the JSON member "vector".
func vectorMember(vector []float32) row.Member {
	text := []byte{'['}
	for i, x := range vector {
		if i > 0 {
			text = append(text, ',')
		}
		text = strconv.AppendFloat(text, float64(x), 'g', -1, 32)
	}
	return row.NewMember("vector", append(text, ']'))
}
