package wire

import (
	"encoding/json/jsontext"
	"fmt"
	"strings"
	"testing"
)

// FuzzCheckNames compares CheckNames with the check in package jsontext.
func FuzzCheckNames(f *testing.F) {
	for _, text := range []string{
		`1`, `"{"`, `{}`, `{"":1,"":2}`, `{"a":1,"\u0061":2}`, `{"a":{"a":1},"b":[{"a":1},{"a":2}]}`,
		`{"a":{"b":1},"a":2}`, `[{"a" : "a", "b":{"c":1,"c":1}}]`, `{"a\\":"\":}","a\\\"":1}`, `{"\ud800":1,"\ud801":1}`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		text = []byte(strings.ToValidUTF8(string(text), ""))
		loneSurrogates := jsontext.AllowInvalidUTF8(true)
		if !jsontext.Value(text).IsValid(loneSurrogates, SkipDuplicateCheck) {
			return
		}
		if err := CheckNames(text); (err == nil) != jsontext.Value(text).IsValid(loneSurrogates) {
			t.Fatalf("%s: %v", text, err)
		}
	})
}

// TestCheckNamesFindsEachRepetition repeats each name of an object that is large enough to be thinned out before the sort.
func TestCheckNamesFindsEachRepetition(t *testing.T) {
	var members strings.Builder
	for i := range 2 * manyNames {
		fmt.Fprintf(&members, `"%d":0,`, i)
	}
	for i := range 2 * manyNames {
		name := fmt.Sprintf(`"%d"`, i)
		if err := CheckNames([]byte("{" + members.String() + name + ":0}")); err == nil || !strings.HasSuffix(err.Error(), name) {
			t.Errorf("with %s twice: %v", name, err)
		}
	}
}

// TestCheckNamesOfLargeObject uses so many names that some of their hashes are equal.
func TestCheckNamesOfLargeObject(t *testing.T) {
	var members strings.Builder
	for i := range 400_000 {
		fmt.Fprintf(&members, `"%d":0,`, i)
	}
	if err := CheckNames([]byte("{" + members.String() + `"z":0}`)); err != nil {
		t.Error(err)
	}
	err := CheckNames([]byte("{" + members.String() + `"7":0,"3":0,"7":0}`))
	if err == nil || !strings.HasSuffix(err.Error(), `"7"`) {
		t.Errorf("got %v, want the first repeated name", err)
	}
}
