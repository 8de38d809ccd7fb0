package wire

import (
	"encoding/json/jsontext"
	"slices"
	"testing"
)

// parsedElements is Elements with a decoder that checks the syntax.
func parsedElements(v jsontext.Value) (elements []string) {
	d := NewDecoder(v)
	defer d.Release()
	d.ReadToken()
	for {
		element, err := d.ReadValue()
		if err != nil {
			return elements
		}
		elements = append(elements, string(element))
	}
}

// FuzzElements compares Elements with a decoder for valid texts, and checks that it ends for all others.
func FuzzElements(f *testing.F) {
	for _, text := range []string{
		``, `7`, `"[1]"`, `[]`, `{ }`, `[1,-2.5e3 ,true, null]`, " {\n\"a\" :\t[ [], {} ] ,\r\"b\":false } ",
		`{"\\":"\"","]":["}",{"a":"\\\"]"}],"":""}`, `[[[1]],[2]]`, `["a`, `["a\`, `[["a`, `[[1`, `[1,`, `{"a":`, `[,]`, `[1 2]`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var got []string
		for v := range Elements(text) {
			got = append(got, string(v))
		}
		if _, err := singleValue(text); err == nil && !slices.Equal(got, parsedElements(text)) {
			t.Errorf("%q has the elements %q, want %q", text, got, parsedElements(text))
		}
	})
}

func TestElementsDoesNotParseValuesAgain(t *testing.T) {
	array := jsontext.Value("[{\"a\":\"\xff\"},1]") // A parser would stop at the invalid UTF-8.
	if _, n := Split(array, 0); n != 2 {
		t.Errorf("found %d elements", n)
	}
}
