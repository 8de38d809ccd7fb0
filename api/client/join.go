package client

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	"github.com/kissvdb/kissvdb/internal/quickjson"
)

// decodeAsArray unmarshals the JSON array that consists of the values. A nil slice stands for null.
func decodeAsArray(values []json.RawMessage, into any) error {
	if values == nil {
		return json.Unmarshal([]byte("null"), into)
	}
	array := newBuffer()
	defer recycle(array)
	array.WriteByte('[')
	for i, value := range values {
		if i > 0 {
			array.WriteByte(',')
		}
		writeValue(array, value)
	}
	array.WriteByte(']')
	return quickjson.Unmarshal(array.Bytes(), into)
}

// decodeAsObject unmarshals the JSON object that maps the names to the values. Like json.Marshal, it escapes the
// characters of HTML, because a program may put a json.RawMessage into a page.
func decodeAsObject(names []string, values []json.RawMessage, into any) error {
	object := newBuffer()
	defer recycle(object)
	object.WriteByte('{')
	for i, at := range memberOrder(names) {
		if i > 0 {
			object.WriteByte(',')
		}
		object.Write(quickjson.AppendQuote(object.AvailableBuffer(), names[at]))
		object.WriteByte(':')
		writeValue(object, values[at])
	}
	object.WriteByte('}')
	escaped := newBuffer()
	defer recycle(escaped)
	json.HTMLEscape(escaped, object.Bytes())
	return quickjson.Unmarshal(escaped.Bytes(), into)
}

// memberOrder returns the index of the last occurrence of each name, sorted by name. The order decides between names
// that differ only in case, because they match the same field.
func memberOrder(names []string) []int {
	order := make([]int, len(names))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(names[a], names[b]), b-a) })
	return slices.CompactFunc(order, func(a, b int) bool { return names[a] == names[b] })
}

func writeValue(b *bytes.Buffer, value json.RawMessage) {
	if value == nil {
		value = json.RawMessage("null")
	}
	b.Write(value)
}
