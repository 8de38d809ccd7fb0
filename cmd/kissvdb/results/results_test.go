package results

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// TestTable checks that the columns of a table are aligned, and are truncated to fit a narrow terminal.
func TestTable(t *testing.T) {
	for _, tt := range []struct {
		width int
		want  string
	}{
		{0, "ID  NAME                VALUE\n1   漢字                {\"a\":\"0123456789\"}\n2   e\\u001b[31m\\u202ee  x\n"},
		{40, "ID  NAME               VALUE\n1   漢字               {\"a\":\"0123456789…\n2   e\\u001b[31m\\u202…  x\n"},
		{30, "ID  NAME          VALUE\n1   漢字          {\"a\":\"01234…\n2   e\\u001b[31m…  x\n"},
		// Columns are never truncated below minWidth.
		{5, "ID  NAME      VALUE\n1   漢字      {\"a\":\"0…\n2   e\\u001b…  x\n"},
	} {
		var out strings.Builder
		rows := (&Printer{Out: &out, Format: Table, Width: tt.width}).Rows("ID", "NAME", "VALUE")
		for _, cells := range [][]string{{"1", "漢字", `{"a":"0123456789"}`}, {"2", "e\x1b[31m\u202ee", "x"}} {
			if err := rows.Add(nil, cells...); err != nil {
				t.Fatal(err)
			}
		}
		if err := rows.Close(); err != nil || out.String() != tt.want {
			t.Errorf("width %d: %v\n%s\nwant\n%s", tt.width, err, out.String(), tt.want)
		}
	}
}

// TestManyRows checks that each format prints all rows when there are more than sampleRows, the number of
// rows that are buffered to determine the column widths.
func TestManyRows(t *testing.T) {
	for format, want := range map[Format]int{Table: 3*sampleRows + 1, JSON: 3*sampleRows + 2, JSONLines: 3 * sampleRows, "": 3 * sampleRows} {
		var out strings.Builder
		rows := (&Printer{Out: &out, Format: format}).Rows("N")
		for i := range 3 * sampleRows {
			if err := rows.Add(i, fmt.Sprint(i)); err != nil {
				t.Fatal(err)
			}
		}
		if err := rows.Close(); err != nil || strings.Count(out.String(), "\n") != want {
			t.Errorf("%q: %v, %d lines, want %d", format, err, strings.Count(out.String(), "\n"), want)
		}
		if format == JSON && !json.Valid([]byte(out.String())) {
			t.Error("not JSON")
		}
	}
}

// TestValue checks that a JSON value is indented if it is wider than the terminal.
func TestValue(t *testing.T) {
	for width, want := range map[int]string{0: `{"a":[1,"\u009b"]}` + "\n", 40: `{"a":[1,"\u009b"]}` + "\n", 10: "{\n  \"a\": [\n    1,\n    \"\\u009b\"\n  ]\n}\n"} {
		var out strings.Builder
		if err := (&Printer{Out: &out, Width: width}).Value(nil, json.RawMessage("{\"a\":[1,\"\u009b\"]}")); err != nil || out.String() != want {
			t.Errorf("width %d: %v, %q, want %q", width, err, out.String(), want)
		}
	}
}

// FuzzPrintable checks that no control character survives, and that JSON keeps its value.
func FuzzPrintable(f *testing.F) {
	for _, text := range []string{"a", "\x1b]0;x\a", "\u202e\u2066\u2029\ufeff", "\U000e0001", "👩‍👩‍👧", "\xff\r\n\t"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		printable := Printable(text)
		if strings.ContainsFunc(printable, isUnprintable) {
			t.Errorf("%q becomes %q", text, printable)
		}
		encoded, err := encode(text)
		if err != nil {
			t.Fatal(err)
		}
		var decoded string
		if err := json.Unmarshal([]byte(encoded), &decoded); err != nil || decoded != strings.ToValidUTF8(text, "\ufffd") && decoded != string([]rune(text)) {
			t.Errorf("%q is %q in JSON, %v", text, encoded, err)
		}
	})
}

func TestCount(t *testing.T) {
	got := []string{Count(0, "row"), Count(1, "row"), Count(2, "key"), Count(2, "entry"), Count(2, "match"), Count(2, "index")}
	if want := "0 rows, 1 row, 2 keys, 2 entries, 2 matches, 2 indexes"; strings.Join(got, ", ") != want {
		t.Errorf("got %q", got)
	}
}
