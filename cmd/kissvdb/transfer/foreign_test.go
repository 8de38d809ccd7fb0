package transfer

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
)

// TestForeignFiles imports files written by other programs, and verifies the result by exporting it.
func TestForeignFiles(t *testing.T) {
	t.Parallel()
	const (
		mongo = `{"_id":{"$oid":"5c"},"n":{"$numberInt":"9000"},"l":[{"$numberDecimal":"1.50"},{"a":{"$numberDouble":"NaN"}}],` +
			`"at":{"$date":{"$numberLong":"1500"}},"on":{"$date":"2020-01-01T00:00:00Z"},"other":{"$minKey":1}}`
		own     = `{"_id":"a","at":{"$date":0}}`
		two     = `{"a":[{"id":1}],"b":{"c":[{"id":2}],"d":[3]}}`
		vectors = "id,a,b,n\n1,\"[1, 2]\",[3 4],5\n"
		named   = `{"id":1,"vector":{"text":[1,2]}}` + "\n" + `{"id":2,"vector":{"text":[3,4],"image":[5]}}`
		copied  = "id\tnote\tn\n1\t\\N\t7\n2\tx\t\n"
	)
	c := start(t)
	for i, test := range []struct {
		into, format, content string
		options               Import
		// want is the expected export. report is a substring of the import's notes and error.
		want, report string
	}{
		{"doc", "json", mongo, Import{},
			`{"_id":"5c","n":9000,"l":[1.50,{"a":"NaN"}],"at":"1970-01-01T00:00:01.500Z","on":"2020-01-01T00:00:00.000Z","other":{"$minKey":1}}`, ""},
		{"doc", "jsonl", own, Import{}, own, "--extended-json converts"},
		{"doc", "jsonl", own, Import{Options: formats.Options{ExtendedJSON: true}}, `{"_id":"a","at":"1970-01-01T00:00:00.000Z"}`, ""},
		{"doc", "json", `{"page":1,"items":[{"id":"a"},{"id":"b"}],"more":{"x":[1]}}`, Import{},
			`{"_id":"a","id":"a"} {"_id":"b","id":"b"}`, "the array items"},
		{"doc", "json", `{"id":1,"items":[{"id":"a"}]}`, Import{}, `{"_id":"1","id":1,"items":[{"id":"a"}]}`, ""},
		{"doc", "json", `{"n":{"0":1},"l":{"0":[{}]}}`, Import{Options: formats.Options{IDColumn: "n"}}, `{"_id":"1","n":1,"l":[{}]}`, ""},
		{"doc", "jsonl", `{"_id":1,"at":{"$date":"2020-01-01T01:00:00.000+0100"}}`, Import{}, `{"_id":"1","at":"2020-01-01T00:00:00.000Z"}`, ""},
		{"doc", "json", `[{"p":{"n":"a"}},{"p.n":"b","p":{"n":"c"}},{"p":1}]`, Import{Options: formats.Options{IDColumn: "p.n"}},
			`{"_id":"a","p":{"n":"a"}} {"_id":"b","p.n":"b","p":{"n":"c"}}`, "has no id"},
		{"doc", "jsonl", `{"_id":{"$date":100},"at":[{"$date":"2020-01-01T01:00:00.1+01:00"},{"$date":123},{"$date":"2020-01-01T00:00:00.1234Z"},{"$date":true}]}`, Import{},
			`{"_id":"1970-01-01T00:00:00.1Z","at":["2020-01-01T00:00:00.100Z","1970-01-01T00:00:00.123Z","2020-01-01T00:00:00.1234Z",{"$date":true}]}`, ""},
		{"doc", "jsonl", `{"p":{"at":{"$date":"2020-01-01T00:00:00Z"}}}`, Import{Options: formats.Options{IDColumn: "p.at", ExtendedJSON: true}},
			`{"_id":"2020-01-01T00:00:00Z","p":{"at":"2020-01-01T00:00:00.000Z"}}`, ""},
		{"doc", "jsonl", `{"_id":{"$binary":{"base64":"ABEiM0RVZneImaq7zN3u/w==","subType":"04"}}}`, Import{}, `{"_id":"00112233-4455-6677-8899-aabbccddeeff"}`, ""},
		{"doc", "jsonl", `{"_id":{"$binary":"ABEiM0RVZneImaq7zN3u/w==","$type":"4"},"n":1}`, Import{}, `{"_id":"00112233-4455-6677-8899-aabbccddeeff","n":1}`, ""},
		{"doc", "jsonl", `{"_id":{"$binary":"ABEiM0RVZneImaq7zN3u/w==","$type":"03"}}`, Import{}, "", "subtype 3"},
		{"doc", "jsonl", `{"_id":{"$binary":"ABEi","$type":"04"}}`, Import{}, "", "must be text or a number"},
		{"doc", "csv", "_id,_doc\na,\"{\"\"__v\"\":0}\"\nb,\"{\"\"_DOC\"\":0}\"\n", Import{}, `{"_id":"a","__v":0} {"_id":"b","_doc":{"_DOC":0}}`, ""},
		{"doc", "json", two, Import{}, "", "the arrays a, b.c: --records"},
		{"doc", "json", two, Import{Options: formats.Options{Records: "b.c"}}, `{"_id":"2","id":2}`, ""},
		{"doc", "json", two, Import{Options: formats.Options{Records: "b"}}, "", "no array at b; it has the arrays a, b.c"},
		{"doc", "json", two + two, Import{Options: formats.Options{Records: "a"}}, `{"_id":"1","id":1}`, "more text after"},
		{"doc", "json", `{"a":[{"id":1}],"b":`, Import{Options: formats.Options{Records: "a"}}, `{"_id":"1","id":1}`, "ends too early"},
		{"doc", "csv", "id\n1\n", Import{Options: formats.Options{Records: "a"}}, "", "are for JSON"},
		{"doc", "jsonl", "{}\n{}\n{}\n{\"id\":1}\n{}\n", Import{}, `{"_id":"1","id":1}`,
			"--new-ids generates ids\nline 2-3, 5: the same as in line 1\n"},
		{"doc", "tsv", copied, Import{}, `{"_id":"1","id":1,"note":"\\N","n":7} {"_id":"2","id":2,"note":"x"}`, `--null '\N'`},
		{"doc", "tsv", copied, Import{Options: formats.Options{Null: `\N`}}, `{"_id":"1","id":1,"note":null,"n":7} {"_id":"2","id":2,"note":"x"}`, "--dialect mysql"},
		{"doc", "csv", vectors, Import{VectorColumn: "a"}, "", "is for vector/NAME"},
		{"vector", "json", `{"result":{"points":[{"id":1,"payload":{"a":1},"vector":[1,2]}],"next":null}}`, Import{Metric: "cosine"},
			`{"id":"1","vector":[1,2],"meta":{"a":1}}`, "result.points"},
		{"vector", "csv", "id,e,n\n1,[1 2],3\n", Import{}, `{"id":"1","vector":[1,2],"meta":{"n":3}}`, "in the column e"},
		{"vector", "csv", "id,e\n1,\"{1.5,2}\"\n", Import{}, `{"id":"1","vector":[1.5,2]}`, "in the column e"},
		{"vector", "jsonl", named, Import{}, "", "as in vector.text\nline 2: the same as in line 1"},
		{"vector", "jsonl", named, Import{VectorColumn: "vector.text", Metric: "cosine"},
			`{"id":"1","vector":[1,2]} {"id":"2","vector":[3,4],"meta":{"vector":{"image":[5]}}}`, ""},
		{"vector", "csv", vectors, Import{}, "", "the columns a, b have vectors: --vector-column"},
		{"vector", "csv", vectors, Import{VectorColumn: "b", Metric: "cosine"}, `{"id":"1","vector":[3,4],"meta":{"a":[1,2],"n":5}}`, ""},
		{"vector", "csv", vectors, Import{VectorColumn: "c"}, "", "has no vector"},
	} {
		var report, exported bytes.Buffer
		im := test.options
		im.Client, im.Into, im.Format = c, fmt.Sprint(test.into, "/c", i), test.format
		im.File, im.Stdin, im.Report = "-", strings.NewReader(test.content), &report
		if _, err := im.Run(t.Context()); err != nil {
			fmt.Fprintln(&report, err)
		}
		// The error is ignored, because a failed import may not have created anything to export.
		_, _ = (&Export{Client: c, From: im.Into, File: "-", Stdout: &exported, Report: io.Discard}).Run(t.Context())
		got := strings.ReplaceAll(strings.TrimSpace(exported.String()), "\n", " ")
		if got != test.want || !strings.Contains(report.String(), test.report) || test.report == "" && report.Len() > 0 {
			t.Errorf("%s with %+v:\n%s\n%s\nwant\n%s\n%s", test.content, test.options, got, &report, test.want, test.report)
		}
	}
}

func TestGeoJSONByItsName(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "places.geojson")
	const content = `{"type":"FeatureCollection","features":[{"properties":{"name":"a"}},{"properties":{"name":"b"}}]}`
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	im := Import{Client: start(t), Into: "doc/places", File: file, Report: t.Output(), Options: formats.Options{IDColumn: "properties.name"}}
	if done, err := im.Run(t.Context()); err != nil || done != (bulk.Result{Written: 2}) {
		t.Errorf("%+v, %v", done, err)
	}
}

// TestTypesOfNewTable checks the column types of a table that an import creates. The chosen types must not
// alter any value.
func TestTypesOfNewTable(t *testing.T) {
	t.Parallel()
	c := startSQLCluster(t).Client()
	const content = "zip,code,price,amount,both,mixed,none\n10022,007,1.5,1,1,7,\n10023,a,2.0,2.5,2.0,\"\"\"7\"\"\",\n"
	im := Import{Client: c, Into: "sql/t", File: "-", Stdin: strings.NewReader(content), Report: io.Discard, Options: formats.Options{Format: "csv"}}
	if _, err := im.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	got, err := sqldb.QueryTexts(t.Context(), sqldb.Cluster{Client: c}, `SELECT group_concat(type) FROM pragma_table_info('t')
		UNION ALL SELECT concat_ws(' ', quote(code), price, amount, "both", quote(mixed)) FROM t WHERE zip = '10023'`)
	if want := "[INTEGER,TEXT,REAL,NUMERIC,,, 'a' 2.0 2.5 2.0 '7']"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s: %v", got, want, err)
	}
}

func TestUnreadableSources(t *testing.T) {
	t.Parallel()
	c := startSQLCluster(t).Client()
	for content, want := range map[string]string{
		"--\n-- PostgreSQL database dump\n--\n\n\\restrict a\nSET statement_timeout = 0;\n":               "a dump of PostgreSQL",
		"-- MySQL dump 10.13\nDROP TABLE IF EXISTS `t`;\nCREATE TABLE `t` (\n`a` int\n) ENGINE=InnoDB;\n": "a dump of MySQL",
		"PGDMP\x01": "pg_dump",
		"-- PostgreSQL database dump\nCREATE TABLE t (a);\nUPDATE t\nSET a = 1;\n": "<nil>",
	} {
		_, err := (&Import{Client: c, Into: "sql", File: "-", Stdin: strings.NewReader(content), Report: io.Discard}).Run(t.Context())
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
	_, err := (&Import{Client: c, Into: "doc/a", File: t.TempDir(), Report: io.Discard}).Run(t.Context())
	if !strings.Contains(fmt.Sprint(err), "is a directory") {
		t.Errorf("a directory: %v", err)
	}
}
