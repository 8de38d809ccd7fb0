package transfer

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

func start(t *testing.T) *client.Client {
	t.Helper()
	return clienttest.Start(t, 1).Client()
}

// textFormats are the formats that every model supports.
var textFormats = []formats.Format{formats.JSONLines, formats.JSON, formats.CSV, formats.TSV}

// texts are strings that export and import are likely to corrupt.
var texts = []string{
	"", " ", "a", "ñandú", "中文 🙂", " padded ", "tab\tand;semicolon,comma|bar", "line\nend", "windows\r\nend", "\r", `"`, `""`, `"quoted"`, `12" pipe`,
	"7", "007", "-0", "1e5", "1.5", "1,5", "1.234", "1,234", "1.234,5", "12 345", "+34 600 123 456", "true", "TRUE", "null", "NULL", "N/A", "-", "{}", "[1]", `{"a":1}`,
	"=1+1", "#comment", "\\N", "\u0000", "\uFEFFmark", "2024-01-02", "sep=;",
	"+1.5", "+5", ".5", "-5", "-2+3", "@SUM(A1)", "'=1+1", "''-", "'", "'tis", "\t=1", "\r=1", "+34600111222", "192.168.100.200", "10.0.0.1", "101,102", "205,206,207", "1.10",
	"89014103211118510720", `"7"`, `"C:\new\table"`, `"Hello" she said`, "a\nb\tc", "a;b\nc;d\ne;f", "a,b\nc,d", `{"blob":"AQID"}`, `{"text":{"blob":"6Q=="}}`, "True",
}

var scalars = []string{"0", "-0", "7", "1.0", "1.50", "1.234", "-12.345", "1e400", "1E5", "12345678901234567890", "true", "false", "null", "{}", "[]", `[1,"a",{"b":null}]`, `{"z":1,"a":[2.50]}`}

// cancelOnProgress cancels a context as soon as an import shows progress.
type cancelOnProgress struct{ cancel context.CancelFunc }

func (i cancelOnProgress) Write(p []byte) (int, error) {
	i.cancel()
	return len(p), nil
}

// TestResume checks that an interrupted import continues from its checkpoint.
func TestResume(t *testing.T) {
	t.Parallel()
	c := start(t)
	const rows = 3000
	file := filepath.Join(t.TempDir(), "many.jsonl")
	text := []byte("{}\n") // this row has no id, so it is rejected
	for i := range rows {
		text = fmt.Appendf(text, `{"_id":%d,"n":%d}`+"\n", i, i)
	}
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	first, err := (&Import{Client: c, Into: "doc/many", File: file, Report: io.Discard, Bar: cancelOnProgress{cancel}}).Run(ctx)
	if err == nil || !strings.Contains(err.Error(), "--resume continues after them") || first.Written == 0 || first.Written == rows {
		t.Fatalf("%+v, %v", first, err)
	}
	if _, err := (&Import{Client: c, Into: "doc/others", File: file, Report: io.Discard, Resume: true}).Run(t.Context()); err == nil {
		t.Error("an import to another place was resumed")
	}
	_, err = (&Import{Client: c, Into: "doc/many", File: file, Report: io.Discard, Resume: true, Options: formats.Options{SkipLines: 1}}).Run(t.Context())
	if err == nil || !strings.Contains(err.Error(), "needs the same --dialect and --skip-lines") {
		t.Errorf("resuming from another line: %v", err)
	}
	before := c.Offset()
	all, err := (&Import{Client: c, Into: "doc/many", File: file, Report: io.Discard, Resume: true}).Run(t.Context())
	if err != nil || all != (bulk.Result{Written: rows, Rejected: 1}) {
		t.Fatalf("%+v, %v", all, err)
	}
	if wrote := int(c.Offset() - before); wrote < rows-first.Written-bulk.BatchRows || wrote > rows-first.Written {
		t.Errorf("%d rows were written after the first %d of %d", wrote, first.Written, rows)
	}
	n := 0
	for doc, err := range c.Documents("many").Find(t.Context(), nil) {
		if err != nil || string(doc.Doc) != `{"n":`+doc.ID+`}` {
			t.Fatalf("%s: %s, %v", doc.ID, doc.Doc, err)
		}
		n++
	}
	if n != rows {
		t.Errorf("%d documents, want %d", n, rows)
	}
	if left, err := filepath.Glob(file + ".*"); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// TestKeys checks that keys with every kind of value, and a key with an expiry, survive export and import
// in each text format.
func TestKeys(t *testing.T) {
	t.Parallel()
	from := start(t)
	batch := client.Batch{Atomic: true}
	for i, value := range slices.Concat(scalars, texts) {
		raw := json.RawMessage(value)
		if i >= len(scalars) {
			raw = row.Quote(value)
		}
		batch.Put(fmt.Sprint("k", i), raw)
	}
	batch.Put("later", 1, client.TTL(time.Hour))
	if err := from.Write(t.Context(), &batch); err != nil {
		t.Fatal(err)
	}
	if _, err := from.Documents("d").Put(t.Context(), "1", map[string]string{"a": "b"}); err != nil {
		t.Fatal(err)
	}
	for _, format := range textFormats {
		t.Run(string(format), func(t *testing.T) {
			to := start(t)
			var file bytes.Buffer
			if _, err := (&Export{Client: from, From: "state", File: "-", Stdout: &file, Format: string(format), Report: io.Discard}).Run(t.Context()); err != nil {
				t.Fatal(err)
			}
			text := file.String()
			if _, err := (&Import{Client: to, Into: "state", File: "-", Stdin: &file, Report: t.Output(), Options: formats.Options{Format: string(format)}}).Run(t.Context()); err != nil {
				t.Fatal(err)
			}
			count := [2]int{}
			for i, c := range []*client.Client{from, to} {
				for item, err := range c.List(t.Context(), "") {
					other, err2 := to.Get(t.Context(), item.Key)
					if err != nil || err2 != nil || string(other.Value) != string(item.Value) || other.Expires.Sub(item.Expires).Abs() > time.Minute {
						t.Errorf("%s: %s until %v, want %s until %v; %v, %v\n%s", item.Key, other.Value, other.Expires, item.Value, item.Expires, err, err2, text)
					}
					count[i]++
				}
			}
			if count[0] != count[1] {
				t.Errorf("%d keys, want %d", count[1], count[0])
			}
		})
	}
}
