package child

import (
	"bytes"
	"testing"
)

func TestPrefixWriter(t *testing.T) {
	var got bytes.Buffer
	w := &prefixWriter{prefix: "n1 | ", to: &got}
	for _, part := range []string{"a", "b\nc\n\nd", "", "e\n"} {
		if n, err := w.Write([]byte(part)); n != len(part) || err != nil {
			t.Fatalf("%q: %d, %v", part, n, err)
		}
	}
	if want := "n1 | ab\nn1 | c\nn1 | \nn1 | de\n"; got.String() != want {
		t.Errorf("got %q, want %q", got.String(), want)
	}
	got.Reset()
	if _, err := w.Write(bytes.Repeat([]byte("x"), 2*maxLine+1)); err != nil || got.Len() < 2*maxLine || len(w.part) > 1 {
		t.Errorf("a line without an end: %d bytes came, %d are held back, %v", got.Len(), len(w.part), err)
	}
}

func TestCommandLine(t *testing.T) {
	f := &Group{program: "/a b/kissvdb"}
	got := f.CommandLine([]string{"serve", "--api-key=", "--data-dir", "it's", "~", "a#b", "`x`", ""})
	if want := "'/a b/kissvdb' serve --api-key= --data-dir 'it'\\''s' '~' 'a#b' '`x`' ''"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
