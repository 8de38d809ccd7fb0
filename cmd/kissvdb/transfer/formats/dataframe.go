package formats

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// pandas saves a DataFrame as a single JSON object, in one of these orientations:
//
//	columns  {"a":{"0":1,"1":2}}, the default
//	index    {"0":{"a":1},"1":{"a":2}}
//	split    {"columns":["a"],"index":[0,1],"data":[[1],[2]]}
//	table    {"schema":{"fields":[...]},"data":[{"a":1},{"a":2}]}

// indexMember is the name of the field that receives a DataFrame's index. An index that is just the row
// number is normally dropped.
const indexMember = "index"

// prefixedRows is a row.Reader that returns some buffered rows before it continues with another reader.
type prefixedRows struct {
	first []row.Row
	then  row.Reader
}

func (q *prefixedRows) Next() (row.Row, error) {
	if len(q.first) == 0 {
		return q.then.Next()
	}
	r := q.first[0]
	q.first = q.first[1:]
	return r, nil
}

// errRows is a row.Reader that only returns an error, possibly io.EOF.
type errRows struct{ err error }

func (f errRows) Next() (row.Row, error) { return row.Row{}, f.err }

// expandFrame returns the rows of a pandas DataFrame if the input consists of a single JSON object that
// encodes a DataFrame. Otherwise it returns the input rows unchanged. keepIndex keeps the DataFrame's index
// even if it is just the row number.
func expandFrame(in row.Reader, keepIndex bool, notes io.Writer) (expanded row.Reader, isFrame bool) {
	var first []row.Row
	r, err := in.Next()
	for ; err == nil; r, err = in.Next() {
		first = append(first, r)
		if len(first) == 2 {
			return &prefixedRows{first, in}, false
		}
	}
	if len(first) == 0 || err != io.EOF { //nolint:errorlint // a wrapped io.EOF is a syntax error
		return &prefixedRows{first, errRows{err}}, false
	}
	frame, index := splitFrame(first[0].Members)
	if frame == nil {
		frame, index = nestedFrame(first[0].Members, notes)
	}
	if frame == nil {
		return &prefixedRows{first, errRows{err}}, false
	}
	for i, label := range index {
		keepIndex = keepIndex || string(label) != strconv.Itoa(i)
	}
	for i := range frame {
		frame[i].Line = i + 1
		if keepIndex && len(index) == len(frame) {
			name := indexMember
			for frame[i].Find(name) >= 0 {
				name += "_"
			}
			frame[i].Members = slices.Insert(frame[i].Members, 0, row.NewMember(name, index[i]))
		}
	}
	return &prefixedRows{frame, errRows{err}}, true
}

// nestedFrame decodes a pandas DataFrame saved with orient="columns" or orient="index". It returns nil
// unless the index consists of integers, because nothing else distinguishes the two layouts from each other
// and from an ordinary object.
func nestedFrame(outer []row.Member, notes io.Writer) (frame []row.Row, index []jsontext.Value) {
	inner := make([][]row.Member, len(outer))
	for i, m := range outer {
		var err error
		inner[i], err = row.ParseObject(m.Value)
		if err != nil || !slices.EqualFunc(inner[i], inner[0], func(a, b row.Member) bool { return a.Name == b.Name }) {
			return nil, nil
		}
	}
	if len(outer) == 0 {
		return nil, nil
	}
	if index = integerNames(inner[0]); index != nil {
		frame = make([]row.Row, len(index))
		for j, column := range outer {
			for i := range frame {
				frame[i].Members = append(frame[i].Members, row.Member{Name: column.Name, Quoted: column.Quoted, Value: inner[j][i].Value})
			}
		}
	} else if index = integerNames(outer); index != nil {
		for _, members := range inner {
			frame = append(frame, row.Row{Members: members})
		}
	} else if len(inner[0]) > 1 {
		fmt.Fprintln(notes, `warning: the file is read as a single row: `+
			`if it is a pandas DataFrame, save it with reset_index().to_json(orient="records")`)
	}
	return frame, index
}

// integerNames returns the names of members if all are integers, else nil.
func integerNames(members []row.Member) (names []jsontext.Value) {
	for _, m := range members {
		if n, err := strconv.ParseInt(m.Name, 10, 64); err != nil || strconv.FormatInt(n, 10) != m.Name {
			return nil
		}
		names = append(names, jsontext.Value(m.Name))
	}
	return names
}

// splitFrame decodes a pandas DataFrame saved with orient="split" or orient="table". It returns nil for any
// other object.
func splitFrame(members []row.Member) (frame []row.Row, index []jsontext.Value) {
	r := row.Row{Members: members}
	names, schema, data := elements(r.Take("columns")), r.Take("schema"), elements(r.Take("data"))
	index = elements(r.Take("index"))
	if len(r.Members) > 0 || names == nil && !bytes.Contains(schema, []byte(`"pandas_version"`)) {
		return nil, nil
	}
	for _, element := range data {
		var r row.Row
		if names == nil {
			r.Members, r.Err = row.ParseObject(element)
		} else if values := elements(element); len(values) != len(names) {
			return nil, nil
		} else {
			for i, value := range values {
				// A column label that is neither a string nor a number yields an empty name.
				name, _ := idText(names[i])
				r.Members = append(r.Members, row.NewMember(name, value))
			}
		}
		frame = append(frame, r)
	}
	return frame, index
}

// elements returns the elements of a valid JSON array, or nil if the value is not an array.
func elements(array jsontext.Value) (all []jsontext.Value) {
	d := jsontext.NewDecoder(bytes.NewReader(array))
	if start, err := d.ReadToken(); err != nil || start.Kind() != '[' {
		return nil
	}
	for value, err := d.ReadValue(); err == nil; value, err = d.ReadValue() {
		all = append(all, value.Clone())
	}
	return all
}
