package formats

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"
)

func TestWideLines(t *testing.T) {
	t.Parallel()
	commas := strings.Repeat(",", 3*maxCells)
	in := &recordReader{dialect: dialect{delimiter: ","}, text: bufio.NewReader(strings.NewReader(commas))}
	if r, err := in.read(); err != nil || len(r.cells) > maxCells {
		t.Errorf("the record holds %d cells: %v", len(r.cells), err)
	}
	for _, tt := range []struct{ name, dialect, text, rows, message string }{
		{"empty cells", "", "id,a\n" + commas + "\n1,x" + commas, `{"id":1,"a":"x"}`, ""},
		{"a late value", "", "id,a\n" + commas + "y\n1,x", `{"id":1,"a":"x"}`, "line 2: has more than 100000 cells"},
		{"a header", "", "id,a" + commas + "b\n1,x", "", "line 1: has more than 100000 cells"},
		{"a dialect", DialectPostgres, "id,a\n" + commas, "", "line 2: has 300001 cells"},
	} {
		got, report, err := readAll(t, "a.csv", tt.text, Options{Dialect: tt.dialect})
		if err != nil {
			report += err.Error()
		}
		if strings.TrimSpace(got) != tt.rows || !reports(report, tt.message) {
			t.Errorf("%s: got %s\n%s", tt.name, got, report)
		}
	}
}

// FuzzEscapedRecords checks that any cells are read back from the forms in which MySQL and PostgreSQL write them.
func FuzzEscapedRecords(f *testing.F) {
	f.Add("", `\N`)
	f.Add("a\t\\\n", "\x00\xff\r")
	f.Add("\b\f\v", "\n\\")
	mysql := strings.NewReplacer(`\`, `\\`, "\t", "\\\t", "\n", "\\\n", "\x00", `\0`)
	postgres := strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`, "\b", `\b`, "\f", `\f`, "\v", `\v`)
	f.Fuzz(func(t *testing.T, a, b string) {
		text := mysql.Replace(a) + "\t" + mysql.Replace(b) + "\n" + postgres.Replace(a) + "\t" + postgres.Replace(b) + "\n"
		in := &recordReader{dialect: dialect{delimiter: "\t", escapes: true}, text: bufio.NewReader(strings.NewReader(text))}
		for range 2 {
			r, err := in.read()
			if err != nil || r.err != nil || len(r.cells) != 2 || unescape(r.cells[0].raw) != a || unescape(r.cells[1].raw) != b {
				t.Fatalf("%q: %+v, %v", text, r, err)
			}
		}
		if _, err := in.read(); !errors.Is(err, io.EOF) || in.line != strings.Count(text, "\n") {
			t.Fatalf("%q ends in line %d: %v", text, in.line, err)
		}
	})
}
