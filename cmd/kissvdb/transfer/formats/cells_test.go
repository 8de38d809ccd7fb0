package formats

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// TestCells checks that an import converts the text of a CSV cell to another value only if the conversion
// is lossless or unambiguous, or if the user is told about it.
func TestCells(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		cells, want, message string // cells and values are separated by |
		im                   Options
	}{
		{cells: "192.168.100.200|172.217.160.142", want: `"192.168.100.200"|"172.217.160.142"`},
		{cells: "192.168.100.200|10.0.0.1|172.217.160.142", want: `"192.168.100.200"|"10.0.0.1"|"172.217.160.142"`},
		{cells: "192.168.100.200", want: `"192.168.100.200"`, im: Options{Decimal: ","}},
		{cells: "192.168.100.200|007", want: `192168100200|7`, im: Options{Types: "c=number"}},
		{cells: `"101,102"|"205,206,207"|301`, want: "101102|205206207|301", message: "line 2, column c: 101,102 is read as the number 101102: --types c=text"},
		{cells: `"1,2"|"3,10"|4`, want: "1.2|3.10|4", message: "line 2, column c: 1,2 is read as the number 1.2: --types c=text"},
		{cells: `1.234.567|12`, want: "1234567|12", message: "1.234.567 is read as the number 1234567"},
		{cells: `"1,2"|4`, want: "1.2|4", im: Options{Decimal: ","}},
		{cells: `"1,234,567"|"1,000.25"`, want: "1234567|1000.25"},
		{cells: "1.10|1.1|3.20", want: "1.10|1.1|3.20", message: "line 2, column c: 1.10 is read as the number 1.1: --types c=text"},
		{cells: "2.0|2", want: "2.0|2", message: "2.0 is read as the number 2: --types c=text"},
		{cells: "12.50|9.95", want: "12.50|9.95"},
		{cells: "31.0|9.95", want: "31.0|9.95"},
		{cells: "+1.5|-3.25|+.7", want: "1.5|-3.25|0.7"},
		{cells: ".5|-.25|1.5", want: "0.5|-0.25|1.5"},
		{cells: "+5|-3|−2", want: "5|-3|-2"},
		{cells: "+34|+1", want: `"+34"|"+1"`},
		{cells: "+34600111222|-1", want: `"+34600111222"|"-1"`},
		{cells: "007|8|9", want: `"007"|"8"|"9"`},
		{cells: "01.10|2.5|3.5", want: `"01.10"|"2.5"|"3.5"`},
		{cells: "89014103211118510720", want: "89014103211118510720"},
		{cells: `"""quoted"""|"""C:\new\table"""`, want: `"\"quoted\""|"\"C:\\new\\table\""`},
		{cells: `"""7"""|8`, want: `"7"|8`, message: "--types c=text keeps its quotes"},
		{cells: `"""7"""|8`, want: `"\"7\""|"8"`, im: Options{Types: "c=text"}},
		{cells: "\"a\r\nb\"", want: `"a\r\nb"`},
		{cells: " a |b", want: `"a"|"b"`, message: "first in line 2. --types c=text keeps it"},
		{cells: " a |b", want: `" a "|"b"`, im: Options{Types: "text"}},
		{cells: "'=1+1|''=1|'tis", want: `"=1+1"|"'=1"|"'tis"`, message: "--plain keeps it"},
		{cells: "'=1+1", want: `"'=1+1"`, im: Options{Plain: true}},
		{cells: "'=1+1|=2", want: `"'=1+1"|"=2"`},
	} {
		text := "_id,c\nx," + strings.ReplaceAll(tt.cells, "|", "\nx,") + "\n"
		want := `{"c":` + strings.ReplaceAll(tt.want, "|", "}\n"+`{"c":`) + "}\n"
		if got, report, err := readAll(t, "a.csv", text, tt.im); err != nil || got != want || !reports(report, tt.message) {
			t.Errorf("%s: %v\n%s%s", tt.cells, err, report, got)
		}
	}
}

func compress(t *testing.T, text string, with func(io.Writer) io.WriteCloser) string {
	t.Helper()
	var out bytes.Buffer
	w := with(&out)
	if _, err := io.WriteString(w, text); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return out.String()
}

// TestFiles checks that an import never drops a row of a file, or merges it with another row, without
// telling the user.
func TestFiles(t *testing.T) {
	t.Parallel()
	const table, rows = "id,a\n1,x\n", `{"id":1,"a":"x"}`
	gz := compress(t, table, func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) })
	zst := compress(t, rows, func(w io.Writer) io.WriteCloser { z, _ := zstd.NewWriter(w); return z })
	for _, tt := range []struct {
		name, text, want, message string
		im                        Options
	}{
		{"index.csv", ",text\n0,a\n1,b\n", `{"column 1":0,"text":"a"} {"column 1":1,"text":"b"}`, "", Options{NewIDs: true}},
		{"index as id.csv", ",text\nx,a\ny,b\n", `{"text":"a"} {"text":"b"}`, "", Options{IDColumn: "1"}},
		{"two indexes.csv", ",,v\nx,y,1\n", `{"column 2":"y","v":1}`, "", Options{IDColumn: "1"}},
		{"named by number.csv", "a,b\nx,y\n", `{"a":"x","b":"y"}`, "", Options{IDColumn: "2"}},
		{"no such number.csv", "a,b\nx,y\n", "", "its number from 1, and --new-ids", Options{IDColumn: "0"}},
		{"last delimiter.csv", "id,\nx,\ny,\n", `{"id":"x"} {"id":"y"}`, "", Options{}},
		{"ids.csv", "id\n\"1,000\"\n1000\nTRUE\n", `{"id":"1,000"} {"id":"1000"} {"id":"TRUE"}`, "", Options{}},
		{"totals.csv", "id\n1\n2\nTotal\n", `{"id":"1"} {"id":"2"} {"id":"Total"}`, "line 4, column id: Total is not a number", Options{}},
		{"no header.csv", "1,Ana\n2,Bob\n", `{"1":2,"Ana":"Bob"}`, "line 1 is read as the header, but 1 looks like data: --columns", Options{NewIDs: true}},
		{"dates.csv", "Ana,2024-01-02\nBob,2024-01-03\n", "", "2024-01-02 looks like data: --columns", Options{}},
		{"columns.csv", "1,Ana\n2,Bob\n", `{"id":1,"name":"Ana"} {"id":2,"name":"Bob"}`, "", Options{Columns: "id, name"}},
		{"equal columns.csv", "1,Ana\n", "", "--columns: two columns are named id", Options{Columns: "id,id"}},
		{"another sign.csv", "id,a,b\n1,\"1,234,567\",2.5\n", `{"id":1,"a":1234567,"b":2.5}`, "", Options{}},
		{"semicolons.csv", "id;a\n1;1,5\n", `{"id":1,"a":1.5}`, "", Options{}},
		{"merges.tsv", "id\ta\n1\t\"x\n2\ty\n3\tz\"\n", `{"id":1,"a":"\"x"} {"id":2,"a":"y"} {"id":3,"a":"z\""}`, "--quotes csv", Options{}},
		{"merges on purpose.tsv", "id\ta\n1\t\"x\n2\tz\"\n", `{"id":1,"a":"x\n2\tz"}`, "", Options{Quotes: "csv"}},
		{"merges ragged.tsv", "id\ta\n1\t\"x\n2\n3\tz\"\n", `{"id":1,"a":"x\n2\n3\tz"}`, "line 2: a quoted cell includes lines that look like rows: --quotes none", Options{}},
		{"merges.csv", "id,a\n1,\"x\n2,z\"\n", `{"id":1,"a":"x\n2,z"}`, "--quotes none", Options{}},
		{"speech.tsv", "id\ta\n1\t\"Hi\" she said\n2\t12\" pipe\n", `{"id":1,"a":"\"Hi\" she said"} {"id":2,"a":"12\" pipe"}`, "--quotes csv", Options{}},
		{"unclosed.tsv", "id\ta\n1\t\"x\n2\ty\n", `{"id":1,"a":"\"x"} {"id":2,"a":"y"}`, "--quotes csv", Options{}},
		{"spreadsheet.tsv", "id\ta\n1\t\"x\ny \"\"z\"\"\"\n", `{"id":1,"a":"x\ny \"z\""}`, "", Options{}},
		{"unclosed.csv", "id,a\n1,x\n2,\"y\n3,z\n", rows, "line 3: a quote is not closed, so this line and all after it were not read", Options{}},
		{"unclosed in a long file.csv", "id,a\n1,x\n2,\"y\n" + strings.Repeat(strings.Repeat("z", 1023)+"\n", maxQuoted>>10+9) + "\"\n", rows, "line 3: a quote is not closed", Options{}},
		{"closed by another.csv", "id,a\n2,\"y\n3,\"z\"\n1,x\n", rows, "lines 2 to 3 were not read", Options{}},
		{"no quotes.csv", "id,a\n2,\"y\n", `{"id":2,"a":"\"y"}`, "", Options{Quotes: "none"}},
		{"a.csv.gz", gz, rows, "", Options{}},
		{"gzip.csv", gz, rows, "", Options{}},
		{"a.gz", gz, rows, "", Options{}},
		{"cut off.csv.gz", gz[:len(gz)-5], "", "cannot be unpacked", Options{}},
		{"a.jsonl.zst", zst, rows, "", Options{}},
		{"zstd", zst, rows, "", Options{}},
		{"workbook.csv", "PK\x03\x04\x14\x00xl/workbook.xml", "", ".xlsx or .ods), which cannot be imported: save the sheet as CSV", Options{}},
		{"a.parquet", "PAR1\x15\x04PAR1", "", "Parquet (.parquet), which cannot be imported: convert", Options{}},
		{"not Parquet.csv", "PAR1,id\nx,1\n", `{"PAR1":"x","id":1}`, "", Options{}},
		{"database.csv", sqliteMagic, "", "sqlite is for a whole SQL database", Options{}},
		{"columns.json", `{"id":{"0":1,"1":2},"a":{"0":"x","1":null}}`, rows + ` {"id":2,"a":null}`, "", Options{}},
		{"filtered.json", "{\n\"id\":{\"4\":1},\n\"a\":{\"4\":\"x\"}\n}", `{"index":4,"id":1,"a":"x"}`, "", Options{}},
		{"index.json", `{"0":{"id":1,"a":"x"}}`, rows, "", Options{}},
		{"split.json", `{"columns":["id","a"],"index":[0],"data":[[1,"x"]]}`, rows, "", Options{}},
		{"table.json", `{"schema":{"pandas_version":"1.4.0"},"data":[{"id":1,"a":"x"}]}`, rows, "", Options{}},
		{"labels.json", `{"a":{"x":1,"y":2}}`, `{"a":{"x":1,"y":2}}`, `orient="records"`, Options{NewIDs: true}},
		{"no frame.jsonl", `{"a":{"0":1}}` + "\n" + `{"a":{"0":2}}`, `{"a":{"0":1}} {"a":{"0":2}}`, "", Options{NewIDs: true}},
	} {
		got, report, err := readAll(t, tt.name, tt.text, tt.im)
		if err != nil {
			report += err.Error()
		}
		if got = strings.ReplaceAll(strings.TrimSpace(got), "\n", " "); got != tt.want || !reports(report, tt.message) {
			t.Errorf("%s: %.200s\n%s", tt.name, got, report)
		}
	}
}

// reports reports whether an import's report contains the given text. As a special case, the empty text
// matches only an empty report.
func reports(report, text string) bool {
	return strings.Contains(report, text) && (text != "" || report == "")
}
