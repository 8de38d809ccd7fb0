package formats

import (
	"strings"
	"testing"
)

// TestPreambles checks that an import skips the introductory lines above a CSV table and tells the user so.
// It also checks that data rows are never mistaken for such lines.
func TestPreambles(t *testing.T) {
	t.Parallel()
	const (
		years    = "Lake,2020,2021\nComo,4,5\nGarda,6,7\n"
		wider    = "River,2020,2021,2022\nPo,1,2,3\nArno,4,5,6\n"
		firstRow = `{"Lake":"Como","2020":4,"2021":5}`
		doubt    = "looks like a header too"
	)
	for _, tt := range []struct{ name, text, first, message string }{
		{"blocks", "By,Survey\n\nOn,2022-03-04\n\n" + years, firstRow, "Lines 1 to 4 are skipped"},
		{"padded", "By,Survey,\n,,\n" + years, firstRow, "Lines 1 to 2 are skipped"},
		{"as long as the table", strings.ReplaceAll("Lakes\nBy,Survey\nUnit,m\n\n"+years, ",", ";"), firstRow, "Lines 1 to 4"},
		{"only text", "By,Survey\n\na,b,c\nx,y,z\n", `{"a":"x","b":"y","c":"z"}`, "Lines 1 to 2"},
		{"no empty line", "By,Survey\nid,b,c\nx,y,z\n", `{"id":"x","b":"y","c":"z"}`, "Line 1 is skipped"},
		{"as wide as the table", "By,Survey\n\nid,b\n1,y\n", `{"id":1,"b":"y"}`, "Lines 1 to 2"},
		{"ids", "ID,b\nx,y\n\n" + years, `{"ID":"x","b":"y"}`, "line 4: has 3 cells"},
		{"only ids", "id\nx\n\n" + years, `{"id":"x"}`, "line 4: has 3 cells"},
		{"two tables", "a,b\nx,1\ny,2\n\n" + years, `{"a":"x","b":1}`, doubt},
		{"a table with gaps", "a,b\nx,1\nw,\ny,2\n\n" + years, `{"a":"x","b":1}`, doubt},
		{"two time series", years + "\n" + wider, firstRow, doubt},
		{"a preamble and two tables", "By,Survey\n\n" + years + "Iseo,1,2\nOrta,3,4\n\n" + wider, firstRow, doubt},
		{"a table of text", "a,b,c\nr,x,y\ns,z,w\n\n" + wider, `{"a":"r","b":"x","c":"y"}`, doubt},
		{"row names", "a,b\nr,x,y\ns,z,w\n", "", "line 2: has 3 cells"},
		{"an unnamed column", "a,b,\n\nr,x,y\ns,z,w\n", `{"a":"r","b":"x","column 3":"y"}`, doubt},
		{"unnamed years", "a,b,,\n\nr,x,2020,2021\ns,z,1999,2004\n", `{"a":"r","b":"x","column 3":2020,"column 4":2021}`, ""},
		{"an empty row", "a,b\nx,y\n\nid,z\nv,w\n", `{"a":"x","b":"y"}`, ""},
		{"Idaho", "a,b,\nr,CA,\ns,ID,moved\nt,NY,\n", `{"a":"r","b":"CA"}`, doubt},
		{"lists", "tags\na\nb\n\nc;d\ne;f\n", `{"tags":"a"}`, ""},
	} {
		got, report, err := readAll(t, "a.csv", tt.text, Options{NewIDs: true})
		if first, _, _ := strings.Cut(got, "\n"); err != nil || first != tt.first || !reports(report, tt.message) {
			t.Errorf("%s: %v\n%s%s", tt.name, err, report, got)
		}
	}
}

func TestSkipLines(t *testing.T) {
	t.Parallel()
	const table, first = "a,b\nx,é\n", `{"a":"x","b":"é"}`
	for _, tt := range []struct {
		name, text string
		lines      int
		message    string
	}{
		{"like a table", "By,Survey\n\nUnit,m\n" + table, 3, ""},
		{"an open quote", "\"Survey\n" + table, 1, ""},
		{"another delimiter", strings.Repeat("k;v\n", HeadBytes) + table, HeadBytes, ""},
		{"a long line", strings.Repeat("x", 3*HeadBytes) + "\n" + table, 1, ""},
		{"another encoding", "Espa\xf1a\n" + table, 1, ""},
		{"carriage returns", "k,v\ra,b\rx,é\r", 1, ""},
		{"line numbers", "k,v\r\n" + table + "1,2,3\n", 1, "line 4: has 3 cells"},
	} {
		for _, dialect := range []string{"", DialectPostgres} {
			got, report, err := readAll(t, "a.csv", tt.text, Options{NewIDs: true, SkipLines: tt.lines, Dialect: dialect})
			if err != nil || got != first+"\n" || !reports(report, tt.message) {
				t.Errorf("%s, dialect %q: %v\n%s%s", tt.name, dialect, err, report, got)
			}
		}
	}
	for name, want := range map[string]string{"a.csv": "nothing after line 2", "a.jsonl": "are for csv and tsv"} {
		if _, _, err := readAll(t, name, table, Options{SkipLines: 2}); err == nil || !reports(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}
