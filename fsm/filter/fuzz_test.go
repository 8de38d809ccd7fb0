package filter

import (
	"bytes"
	"encoding/json/jsontext"
	"io"
	"maps"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// checked reports whether text meets the preconditions of Parse and Match: a single JSON value in valid
// UTF-8, without duplicate member names.
func checked(text []byte) bool {
	d := jsontext.NewDecoder(bytes.NewReader(text))
	if _, err := d.ReadValue(); err != nil {
		return false
	}
	_, err := d.ReadToken()
	return err == io.EOF
}

// FuzzParse checks that arbitrary bytes cause no panic as a filter or as documents. For valid input, Match,
// the index and the naive evaluator must agree.
func FuzzParse(f *testing.F) {
	for _, c := range matchCases {
		for _, doc := range append(c.yes[:len(c.yes):len(c.yes)], c.no...) {
			f.Add([]byte(c.filter), []byte(doc), []byte("{}"))
		}
	}
	m := newGenerator(1)
	for range 100 {
		f.Add([]byte(m.filter(3)), []byte(m.doc()), []byte(m.doc()))
	}
	f.Fuzz(func(t *testing.T, raw, doc, other []byte) {
		parsed, err := Parse(raw)
		if err != nil {
			if parsed != nil || !fault.Is(err, fault.InvalidArgument) || len(err.Error()) > 600 {
				t.Fatalf("%v, %v", parsed, err)
			}
			return
		}
		docs := []string{string(doc), string(other), string(doc)}
		rows := NewIndex().Rows(nil, parsed, 3, func(row uint32) (_, _ string) { return "", docs[row] })
		got := []bool{parsed.Match("", string(doc)), parsed.Match("", string(other)), parsed.Match("", docs[2])}
		if !checked(raw) {
			return
		}
		for i, text := range docs {
			if text != "" && !checked([]byte(text)) {
				continue
			}
			want := naiveFilter(decode(t, string(raw)), decode(t, text))
			if got[i] != want || rows.Contains(uint32(i)) != want {
				t.Fatalf("%s on %s: naive says %v, Match %v, Rows %v", raw, text, want, got[i], rows.Contains(uint32(i)))
			}
		}
	})
}

// FuzzStrings checks that Strings yields the same top-level string fields that a JSON decoder finds.
func FuzzStrings(f *testing.F) {
	m := newGenerator(2)
	for range 50 {
		f.Add([]byte(m.doc()))
	}
	f.Add([]byte(`{"a":"b","c\n":"\ud83d\ude00","d":{"e":"f"}}`))
	f.Fuzz(func(t *testing.T, doc []byte) {
		got := map[string]string{}
		for name, text := range Strings(string(doc)) {
			got[name] = text
		}
		if !checked(doc) {
			return
		}
		fields, _ := decode(t, string(doc)).(map[string]any)
		want := map[string]string{}
		for name, value := range fields {
			if text, ok := value.(string); ok {
				want[name] = text
			}
		}
		if !maps.Equal(got, want) {
			t.Fatalf("%s has %q, want %q", doc, got, want)
		}
	})
}
