package transfer

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/kissvdb/kissvdb/api/client"
)

func writeFile(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// importText imports a file, and returns the report followed by any error.
func importText(t *testing.T, c *client.Client, into, name, content string, im Import) (Result, string) {
	t.Helper()
	var report bytes.Buffer
	im.Client, im.Into, im.File, im.Report = c, into, writeFile(t, name, content), &report
	done, err := im.Run(t.Context())
	if err != nil {
		report.WriteString("error: " + err.Error())
	}
	return done, report.String()
}

// mentions reports whether an import's report contains the given text. As a special case, the empty text
// matches only an empty report.
func mentions(report, text string) bool {
	return strings.Contains(report, text) && (text != "" || report == "")
}

// TestCells checks that an import converts the text of a CSV cell to another value only if the conversion
// is lossless or unambiguous, or if the user is told about it.
func TestCells(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		cells, want, message string // cells and values are separated by |
		im                   Import
	}{
		{cells: "192.168.100.200|172.217.160.142", want: `"192.168.100.200"|"172.217.160.142"`},
		{cells: "192.168.100.200|10.0.0.1|172.217.160.142", want: `"192.168.100.200"|"10.0.0.1"|"172.217.160.142"`},
		{cells: "192.168.100.200", want: `"192.168.100.200"`, im: Import{Decimal: ","}},
		{cells: "192.168.100.200|007", want: `192168100200|7`, im: Import{Types: "c=number"}},
		{cells: `"101,102"|"205,206,207"|301`, want: "101102|205206207|301", message: "line 2, column c: 101,102 is read as the number 101102: --types c=text"},
		{cells: `"1,2"|"3,10"|4`, want: "1.2|3.10|4", message: "line 2, column c: 1,2 is read as the number 1.2: --types c=text"},
		{cells: `1.234.567|12`, want: "1234567|12", message: "1.234.567 is read as the number 1234567"},
		{cells: `"1,2"|4`, want: "1.2|4", im: Import{Decimal: ","}},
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
		{cells: `"""7"""|8`, want: `"\"7\""|"8"`, im: Import{Types: "c=text"}},
		{cells: "\"a\r\nb\"", want: `"a\r\nb"`},
		{cells: " a |b", want: `"a"|"b"`, message: "first in line 2. --types c=text keeps it"},
		{cells: " a |b", want: `" a "|"b"`, im: Import{Types: "text"}},
		{cells: "'=1+1|''=1|'tis", want: `"=1+1"|"'=1"|"'tis"`, message: "--plain keeps it"},
		{cells: "'=1+1", want: `"'=1+1"`, im: Import{Plain: true}},
		{cells: "'=1+1|=2", want: `"'=1+1"|"=2"`},
	} {
		text := "_id,c\nx," + strings.ReplaceAll(tt.cells, "|", "\nx,") + "\n"
		want := `{"c":` + strings.ReplaceAll(tt.want, "|", "}\n"+`{"c":`) + "}\n"
		if got, report, err := readAll(t, "a.csv", text, tt.im); err != nil || got != want || !mentions(report, tt.message) {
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
		im                        Import
	}{
		{"index.csv", ",text\n0,a\n1,b\n", `{"column 1":0,"text":"a"} {"column 1":1,"text":"b"}`, "", Import{NewIDs: true}},
		{"index as id.csv", ",text\nx,a\ny,b\n", `{"text":"a"} {"text":"b"}`, "", Import{IDColumn: "1"}},
		{"two indexes.csv", ",,v\nx,y,1\n", `{"column 2":"y","v":1}`, "", Import{IDColumn: "1"}},
		{"named by number.csv", "a,b\nx,y\n", `{"a":"x","b":"y"}`, "", Import{IDColumn: "2"}},
		{"no such number.csv", "a,b\nx,y\n", "", "its number from 1, and --new-ids", Import{IDColumn: "0"}},
		{"last delimiter.csv", "id,\nx,\ny,\n", `{"id":"x"} {"id":"y"}`, "", Import{}},
		{"ids.csv", "id\n\"1,000\"\n1000\nTRUE\n", `{"id":"1,000"} {"id":"1000"} {"id":"TRUE"}`, "", Import{}},
		{"totals.csv", "id\n1\n2\nTotal\n", `{"id":"1"} {"id":"2"} {"id":"Total"}`, "line 4, column id: Total is not a number", Import{}},
		{"no header.csv", "1,Ana\n2,Bob\n", `{"1":2,"Ana":"Bob"}`, "line 1 is read as the header, but 1 looks like data: --columns", Import{NewIDs: true}},
		{"dates.csv", "Ana,2024-01-02\nBob,2024-01-03\n", "", "2024-01-02 looks like data: --columns", Import{}},
		{"columns.csv", "1,Ana\n2,Bob\n", `{"id":1,"name":"Ana"} {"id":2,"name":"Bob"}`, "", Import{Columns: "id, name"}},
		{"equal columns.csv", "1,Ana\n", "", "--columns: two columns are named id", Import{Columns: "id,id"}},
		{"another sign.csv", "id,a,b\n1,\"1,234,567\",2.5\n", `{"id":1,"a":1234567,"b":2.5}`, "", Import{}},
		{"semicolons.csv", "id;a\n1;1,5\n", `{"id":1,"a":1.5}`, "", Import{}},
		{"merges.tsv", "id\ta\n1\t\"x\n2\ty\n3\tz\"\n", `{"id":1,"a":"\"x"} {"id":2,"a":"y"} {"id":3,"a":"z\""}`, "--quotes csv", Import{}},
		{"merges on purpose.tsv", "id\ta\n1\t\"x\n2\tz\"\n", `{"id":1,"a":"x\n2\tz"}`, "", Import{Quotes: "csv"}},
		{"merges ragged.tsv", "id\ta\n1\t\"x\n2\n3\tz\"\n", `{"id":1,"a":"x\n2\n3\tz"}`, "line 2: a quoted cell includes lines that look like rows: --quotes none", Import{}},
		{"merges.csv", "id,a\n1,\"x\n2,z\"\n", `{"id":1,"a":"x\n2,z"}`, "--quotes none", Import{}},
		{"speech.tsv", "id\ta\n1\t\"Hi\" she said\n2\t12\" pipe\n", `{"id":1,"a":"\"Hi\" she said"} {"id":2,"a":"12\" pipe"}`, "--quotes csv", Import{}},
		{"unclosed.tsv", "id\ta\n1\t\"x\n2\ty\n", `{"id":1,"a":"\"x"} {"id":2,"a":"y"}`, "--quotes csv", Import{}},
		{"spreadsheet.tsv", "id\ta\n1\t\"x\ny \"\"z\"\"\"\n", `{"id":1,"a":"x\ny \"z\""}`, "", Import{}},
		{"unclosed.csv", "id,a\n1,x\n2,\"y\n3,z\n", rows, "line 3: a quote is not closed, so this line and all after it were not read", Import{}},
		{"unclosed in a long file.csv", "id,a\n1,x\n2,\"y\n" + strings.Repeat(strings.Repeat("z", 1023)+"\n", maxQuoted>>10+9) + "\"\n", rows, "line 3: a quote is not closed", Import{}},
		{"closed by another.csv", "id,a\n2,\"y\n3,\"z\"\n1,x\n", rows, "lines 2 to 3 were not read", Import{}},
		{"no quotes.csv", "id,a\n2,\"y\n", `{"id":2,"a":"\"y"}`, "", Import{Quotes: "none"}},
		{"a.csv.gz", gz, rows, "", Import{}},
		{"gzip.csv", gz, rows, "", Import{}},
		{"a.gz", gz, rows, "", Import{}},
		{"cut off.csv.gz", gz[:len(gz)-5], "", "cannot be unpacked", Import{}},
		{"a.jsonl.zst", zst, rows, "", Import{}},
		{"zstd", zst, rows, "", Import{}},
		{"workbook.csv", "PK\x03\x04\x14\x00xl/workbook.xml", "", ".xlsx or .ods), which cannot be imported: save the sheet as CSV", Import{}},
		{"a.parquet", "PAR1\x15\x04PAR1", "", "Parquet (.parquet), which cannot be imported: convert", Import{}},
		{"not Parquet.csv", "PAR1,id\nx,1\n", `{"PAR1":"x","id":1}`, "", Import{}},
		{"database.csv", sqliteMagic, "", "sqlite is for a whole SQL database", Import{}},
		{"columns.json", `{"id":{"0":1,"1":2},"a":{"0":"x","1":null}}`, rows + ` {"id":2,"a":null}`, "", Import{}},
		{"filtered.json", "{\n\"id\":{\"4\":1},\n\"a\":{\"4\":\"x\"}\n}", `{"index":4,"id":1,"a":"x"}`, "", Import{}},
		{"index.json", `{"0":{"id":1,"a":"x"}}`, rows, "", Import{}},
		{"split.json", `{"columns":["id","a"],"index":[0],"data":[[1,"x"]]}`, rows, "", Import{}},
		{"table.json", `{"schema":{"pandas_version":"1.4.0"},"data":[{"id":1,"a":"x"}]}`, rows, "", Import{}},
		{"labels.json", `{"a":{"x":1,"y":2}}`, `{"a":{"x":1,"y":2}}`, `orient="records"`, Import{NewIDs: true}},
		{"no frame.jsonl", `{"a":{"0":1}}` + "\n" + `{"a":{"0":2}}`, `{"a":{"0":1}} {"a":{"0":2}}`, "", Import{NewIDs: true}},
	} {
		got, report, err := readAll(t, tt.name, tt.text, tt.im)
		if err != nil {
			report += err.Error()
		}
		if got = strings.ReplaceAll(strings.TrimSpace(got), "\n", " "); got != tt.want || !mentions(report, tt.message) {
			t.Errorf("%s: %.200s\n%s", tt.name, got, report)
		}
	}
}

// TestDeclaredTypes checks that a column's declared type overrides inference, and that a
// new table preserves all digits.
func TestDeclaredTypes(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	const created = "it is created"
	for i, tt := range []struct{ columns, name, text, want, message string }{
		{"a TEXT, b VARCHAR(9), c TINYTEXT, d CLOB", "a.csv", "a,b,c,d\n192.168.100.200,TRUE,\"101,102\",null\n1.10, false ,\"205,206,207\",True\n",
			`["192.168.100.200" "TRUE" "101,102" "null"]["1.10" " false " "205,206,207" "True"]`, ""},
		{"a TEXT", "a.csv", "a\n100\n200\nA7\nN/A\n", `["100"]["200"]["A7"]["N/A"]`, ""},
		{"a TEXT", "a.csv", "a\n\"\"\"x\"\"\"\n42\n", `["\"x\""]["42"]`, ""},
		{"a TEXT, b TEXT", "a.jsonl", `{"a":true,"b":1.10}`, `["true" "1.10"]`, ""},
		{"a INTEGER, b REAL", "a.csv", "a,b\n007,1.10\n\"1,234,567\",N/A\n", `[7 1.1][1234567 null]`, ""},
		{"a INTEGER", "a.csv", "a\n1\n2\nA7\n", `[1][2]`, `line 4: column a: "A7" is not a number`},
		{"a INTEGER", "a.csv", "a\n89014103211118510720\n", `[8.901410321111851e+19]`, "rounds 89014103211118510720"},
		{"a INET", "a.csv", "a\n192.168.100.200\n", `["192.168.100.200"]`, ""},
		{"", "a.csv", "a\n89014103211118510720\n7\n", `["89014103211118510720"]["7"]`, "Column a is read as text"},
		{"", "a.csv", "a,b\n0.12345678901234567890123,1.000000000000000056e-01\n", `["0.12345678901234567890123" 0.1]`, "Column a is read as text"},
		{"", "a.jsonl", `{"a":89014103211118510720,"b":9223372036854775807}`, `["89014103211118510720" 9223372036854775807]`, created},
		{"", "a.csv", "a\nx\n\"\"\ny\n", `["x"][null]["y"]`, created},
		{"", "a.csv", "É,é\n1,2\n", `[1 2]`, created},
		{"a, b", "a.csv", "a,b,B\n1,2,3\n", "", "line 1: two columns are named b and B"},
		{"a, b", "a.jsonl", `{"b":1,"B":2}`, "", "line 1: two columns are named b and B"},
		{"a", "a.jsonl", `{"a\u0000b":1}`, "", "line 1: the name of a column cannot have a NUL character"},
	} {
		name := fmt.Sprint("t", i)
		if tt.columns != "" {
			mustRun(t, c, "CREATE TABLE "+name+" ("+tt.columns+")")
		}
		_, report := importText(t, c, "sql/"+name, tt.name, tt.text, Import{})
		if got := selectText(t, c, "SELECT * FROM "+name); got != tt.want || !mentions(report, tt.message) {
			t.Errorf("%q into (%s): %s\n%s", tt.text, tt.columns, got, report)
		}
	}
}

// TestRepeatedIDs checks that the result counts the rows stored, even if duplicates are
// in different batches.
func TestRepeatedIDs(t *testing.T) {
	t.Parallel()
	text := "id,item\n1,apple\n1,pear\n" + strings.Repeat(",none\n", batchRows) + "2,plum\n1,fig\n"
	done, report := importText(t, start(t), "doc/d", "a.csv", text, Import{})
	if done != (Result{Written: 2, Replaced: 2, Rejected: batchRows}) ||
		!mentions(report, "line 3 has the same id as line 2") || !mentions(report, "line 261 has the same id as line 3") {
		t.Errorf("%+v\n%s", done, report)
	}
}

// TestNewIDs checks that each import generates different ids, but that a resumed import generates the same
// ids as before.
func TestNewIDs(t *testing.T) {
	t.Parallel()
	c := start(t)
	const rows = 2 * batchRows
	file := writeFile(t, "a.csv.gz", compress(t, "name\n"+strings.Repeat("x\n", rows), func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) }))
	im := &Import{Client: c, Into: "doc/d", File: file, NewIDs: true, Resume: true, Report: io.Discard}
	ctx, cancel := context.WithCancel(t.Context())
	im.Bar = cancelOnProgress{cancel}
	if done, err := im.Run(ctx); err == nil {
		t.Fatalf("%+v was not interrupted", done)
	}
	im.Bar = nil
	for run := 1; run <= 2; run++ {
		done, err := im.Run(t.Context())
		if n := len(sorted(t, (&documents{"d"}).read(t.Context(), c))); err != nil || done.Written != rows || n != run*rows {
			t.Fatalf("run %d: %+v, %v; %d documents", run, done, err, n)
		}
	}
}

func TestFormulasAreMarked(t *testing.T) {
	t.Parallel()
	c := start(t)
	if _, err := c.Documents("d").Put(t.Context(), "@me", json.RawMessage(`{"a":"=1+1","b":-2,"c":"x"}`)); err != nil {
		t.Fatal(err)
	}
	for plain, want := range map[bool][2]string{false: {"'@me,'=1+1,-2,x", "Marked 2 cells"}, true: {"@me,=1+1,-2,x", ""}} {
		var file, report bytes.Buffer
		_, err := (&Export{Client: c, From: "doc/d", File: "-", Format: "csv", Plain: plain, Stdout: &file, Report: &report}).Run(t.Context())
		if err != nil || file.String() != "_id,a,b,c\n"+want[0]+"\n" || !mentions(report.String(), want[1]) {
			t.Errorf("plain %v: %v\n%s%s", plain, err, &report, &file)
		}
	}
}
