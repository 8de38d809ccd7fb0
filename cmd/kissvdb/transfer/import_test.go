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

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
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
func importText(t *testing.T, c *client.Client, into, name, content string, im Import) (bulk.Result, string) {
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
	text := "id,item\n1,apple\n1,pear\n" + strings.Repeat(",none\n", bulk.BatchRows) + "2,plum\n1,fig\n"
	done, report := importText(t, start(t), "doc/d", "a.csv", text, Import{})
	if done != (bulk.Result{Written: 2, Replaced: 2, Rejected: bulk.BatchRows}) ||
		!mentions(report, "line 3 has the same id as line 2") || !mentions(report, "line 261 has the same id as line 3") {
		t.Errorf("%+v\n%s", done, report)
	}
}

// TestNewIDs checks that each import generates different ids, but that a resumed import generates the same
// ids as before.
func TestNewIDs(t *testing.T) {
	t.Parallel()
	c := start(t)
	const rows = 2 * bulk.BatchRows
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	io.WriteString(w, "name\n"+strings.Repeat("x\n", rows))
	w.Close()
	file := writeFile(t, "a.csv.gz", packed.String())
	im := &Import{Client: c, Into: "doc/d", File: file, Resume: true, Report: io.Discard, Options: formats.Options{NewIDs: true}}
	ctx, cancel := context.WithCancel(t.Context())
	im.Bar = cancelOnProgress{cancel}
	if done, err := im.Run(ctx); err == nil {
		t.Fatalf("%+v was not interrupted", done)
	}
	im.Bar = nil
	for run := 1; run <= 2; run++ {
		done, err := im.Run(t.Context())
		if n := len(sorted(t, (&bulk.Documents{Name: "d"}).Read(t.Context(), c))); err != nil || done.Written != rows || n != run*rows {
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

// readDocuments parses a file as documents and returns them, one per line.
func readDocuments(t *testing.T, name, content string, o formats.Options) (got, report string, err error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	var notes bytes.Buffer
	src, err := formats.Open(path, nil, o, formats.Target{Kind: formats.KindDocuments}, &notes)
	if err != nil {
		return "", "", err
	}
	defer src.Close()
	var in row.Reader
	if err = src.Prepare(); err == nil {
		in, err = src.Rows("new", func() {})
	}
	for err == nil {
		var r row.Row
		if r, err = in.Next(); err != nil {
			break
		}
		if r.Err != nil {
			fmt.Fprintf(&notes, "line %d: %v\n", r.Line, r.Err)
			continue
		}
		got += string(row.AppendObject(nil, r.Members)) + "\n"
	}
	if err == io.EOF {
		err = nil
	}
	return got, notes.String(), err
}
