package transfer

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
)

// A tableCase imports a CSV file into the table t.
type tableCase struct {
	name    string
	columns string // the definition of the table, or empty if the import creates it
	text    string
	rows    string
	message string // a part of the report, or empty if there must be no report
	im      Import
}

func runTableCases(t *testing.T, cases []tableCase) {
	t.Helper()
	c := startSQL(t)
	for _, tt := range cases {
		mustRun(t, c, "DROP TABLE IF EXISTS t")
		if tt.columns != "" {
			mustRun(t, c, "CREATE TABLE t ("+tt.columns+")")
		}
		_, report := importText(t, c, "sql/t", "t.csv", tt.text, tt.im)
		if got := selectText(t, c, "SELECT * FROM t"); got != tt.rows || !mentions(report, tt.message) {
			t.Errorf("%s: got %s, want %s and the message %q\n%s", tt.name, got, tt.rows, tt.message, report)
		}
	}
}

func TestPostgresDialect(t *testing.T) {
	t.Parallel()
	pg := Import{Options: formats.Options{Dialect: formats.DialectPostgres}}
	runTableCases(t, []tableCase{
		{"NULL and empty text", "id INTEGER PRIMARY KEY, bio TEXT NOT NULL, plan TEXT DEFAULT 'pro', active BOOLEAN",
			"id,bio,plan,active\n1,\"\",free,t\n2,hi,,t\n3,hi,\"\",f\n", `[1 "" "free" 1][2 "hi" null 1][3 "hi" "" 0]`, "", pg},
		{"text", "a TEXT DEFAULT 'x', b TEXT, c TEXT", "a,b,c\nnull,'=1,t\n\"\"\"7\"\"\", ,\\x00\n",
			`["null" "'=1" "t"]["\"7\"" " " "\\x00"]`, "", pg},
		{"rows without values", "a TEXT, b TEXT", "a,b\n,\n\"\",\"\"\n\n", `[null null]["" ""]`, "", pg},
		{"one column", `" a" TEXT`, " a\nx;y\n\n\"\"\n", `["x;y"][null][""]`, "", pg},
		{"bytes", "a BLOB, b bytea", "a,b\n\\x00ff,\\x\n", `[{"blob":"AP8="} {"blob":""}]`, "", pg},
		{"escaped bytes", "a BLOB", "a\n\\000\n", "", "bytea_output", pg},
		{"numbers", "a INT, b REAL, c AS (b < 0)", "a,b\n9223372036854775807,-1.234\n", `[9223372036854775807 -1.234 1]`, "", pg},
		{"NaN", "a REAL", "a\n1\n2\nNaN\n", `[1.0][2.0]["NaN"]`, `line 4, column a: "NaN" is stored as text`, pg},
		{"rounding", "a NUMERIC, b NUMERIC", "a,b\n0.50000000000000000001,0.50000000000000000001\n", "[0.5 0.5]",
			"column b: the declared type rounds", pg},
		{"a new table", "", "a,b,c,d,e\n1,007,1.10,true,1\n,8,1.1,null,\"\"\n",
			`[1 "007" "1.10" "true" "1"][null "8" "1.1" "null" ""]`, "Column a has no declared type", pg},
		{"a short row", "a INT, b INT", "a,b\n1,2\n3", "[1 2]", "line 3: has 1 cell", pg},
		{"an empty file", "a", "", "", "the file is empty", pg},
		{"Latin-1", "a TEXT", "a\nni\xf1o\n", "", "--encoding", pg},
		{"options of COPY", "a TEXT, b TEXT, c TEXT", "N||\"N\"\n", `[null "" "N"]`, "",
			Import{Options: formats.Options{Dialect: formats.DialectPostgres, Delimiter: "|", Null: "N", Columns: "a,b,c"}}},
		{"carriage returns", "a TEXT", "\"x\ry\rz\"\n", `["x\ry\rz"]`, "", Import{Options: formats.Options{Dialect: formats.DialectPostgres, Columns: "a"}}},
		{"a row like Excel's delimiter line", "a TEXT, b TEXT", "sep=,\n", `["sep=" null]`, "",
			Import{Options: formats.Options{Dialect: formats.DialectPostgres, Columns: "a,b"}}},
		{"types", "a, b", "a,b\n1,02\n3,\"\"\n", `["1" 2]`, `line 3: column b: "" is not`,
			Import{Options: formats.Options{Dialect: formats.DialectPostgres, Types: "a=text,b=number"}}},
		{"another dialect", "a", "a\n1\n", "", "--dialect: must be postgres or mysql", Import{Options: formats.Options{Dialect: "oracle"}}},
		{"booleans as numbers", "a INTEGER, b NUMERIC, c REAL", "a,b,c\nt,f,t\n", "[1 0 1.0]", "", pg},
		{"booleans without a type", "", "a\nt\n\nf\n", `["t"][null]["f"]`, "--types a=boolean", pg},
		{"letters without a type", "a", "a\nm\nf\n", `["m"]["f"]`, "", pg},
		{"bytes without a type", "", "a\n\\x00\n", `["\\x00"]`, "declared as BLOB", pg},
		{"prices", "", "price\n9.50\n10\n", `["9.50"]["10"]`, "warning: line 2, column price: the numbers are read as text", pg},
		{"prices as numbers", "", "price\n9.50\n10\n", "[9.5][10]", "created", Import{Options: formats.Options{Dialect: formats.DialectPostgres, Types: "price=number"}}},
		{"long numbers", "a", "a\n12345678901234567890\n", `["12345678901234567890"]`, "would lose digits", pg},
		{"NaN without a type", "a", "a\n1\nNaN\n", `["1"]["NaN"]`, "NaN is not finite", pg},
		{"the text format", "a TEXT, b TEXT", "a\tb\nx\t\\N\n", `["x" "\\N"]`, "--dialect mysql", Import{Options: formats.Options{Dialect: formats.DialectPostgres, Format: "tsv"}}},
		{"the text format as a header", "a, b", "x\t\\N\n", "", "--dialect mysql", pg},
		{`\N in CSV`, "a TEXT, b TEXT", "a,b\nx,\\N\n", `["x" "\\N"]`, "", pg},
	})
}

func TestKeyWarning(t *testing.T) {
	t.Parallel()
	var cases []tableCase
	for columns, message := range map[string]string{
		"id SERIAL PRIMARY KEY, n":                 "INTEGER PRIMARY KEY",
		"id BIGINT PRIMARY KEY, n":                 "INTEGER PRIMARY KEY",
		"id INTEGER AUTO_INCREMENT PRIMARY KEY, n": "INTEGER PRIMARY KEY",
		"id bigserial, n":                          "INTEGER PRIMARY KEY",
		"id integer PRIMARY KEY, n":                "",
		"id BIGINT NOT NULL PRIMARY KEY, n":        "",
		"id INT, n INT, PRIMARY KEY (id, n)":       "",
	} {
		cases = append(cases, tableCase{name: columns, columns: columns, text: "id,n\n1,2\n", rows: "[1 2]", message: message})
	}
	runTableCases(t, cases)
}

func TestBooleanKind(t *testing.T) {
	t.Parallel()
	for _, dialect := range []string{"", formats.DialectPostgres, formats.DialectMySQL} {
		const text = "t\nf\ntrue\nFALSE\n1\n0\nyes\n"
		im := Import{Options: formats.Options{Dialect: dialect, Columns: "a", Types: "a=boolean"}}
		runTableCases(t, []tableCase{{dialect, "", text, "[1][0][1][0][1][0]", `line 7: column a: "yes" is not a boolean`, im}})
		im.NewIDs = true
		got, _, err := readDocuments(t, "a.csv", text, im.Options)
		if err != nil || got != strings.Repeat("{\"a\":true}\n{\"a\":false}\n", 3) {
			t.Errorf("documents in the dialect %q: %s, %v", dialect, got, err)
		}
	}
}

func TestMetadataInDialects(t *testing.T) {
	t.Parallel()
	c := start(t)
	if err := c.Vectors("v").Create(t.Context(), 2, "cosine"); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ dialect, columns, text, meta, message string }{
		{formats.DialectPostgres, "metadata", `a,"[1,0]","{""lang"":""es""}"`, `{"lang":"es"}`, ""},
		{formats.DialectPostgres, "metadata,team", `a,"[1,0]","{""lang"":""es""}",red`, `{"lang":"es","team":"red"}`, ""},
		{formats.DialectPostgres, "meta,team", `a,"[1,0]",null,red`, `{"team":"red"}`, ""},
		{formats.DialectPostgres, "meta", `a,"[1,0]",es`, `"es"`, "is not a JSON object"},
		{formats.DialectPostgres, "extra", `a,"[1,0]",{}`, `{"extra":"{}"}`, "--types extra=json"},
		{formats.DialectMySQL, "payload", "a\t[1,0]\t{\"n\":1}", `{"n":1}`, ""},
	} {
		_, report := importText(t, c, "vector/v", "v.csv", tt.text, Import{Options: formats.Options{Dialect: tt.dialect, Columns: "id,embedding," + tt.columns}})
		got, _ := exportText(t, Export{Client: c, From: "vector/v"})
		if got != `{"id":"a","vector":[1,0],"meta":`+tt.meta+"}\n" || !mentions(report, tt.message) {
			t.Errorf("%s: got %s%s", tt.text, got, report)
		}
	}
}

// exportText returns what an export writes to standard output, and its report.
func exportText(t *testing.T, ex Export) (text, report string) {
	t.Helper()
	var out, notes strings.Builder
	ex.File, ex.Stdout, ex.Report = "-", &out, &notes
	if _, err := ex.Run(t.Context()); err != nil {
		notes.WriteString("error: " + err.Error())
	}
	return out.String(), notes.String()
}

// TestPostgresWarning checks that a file without --dialect is read as any other CSV, and that the flag is
// suggested only if it would matter.
func TestPostgresWarning(t *testing.T) {
	t.Parallel()
	const flag = "--dialect postgres"
	runTableCases(t, []tableCase{
		{name: "empty text", columns: "a, b TEXT", text: "a,b\n1,\"\"\n", rows: "[1 null]", message: flag},
		{name: "a default", columns: "a, b DEFAULT 5", text: "a,b\n1,\n", rows: "[1 5]", message: flag},
		{name: "a boolean", columns: "a BOOL", text: "a\nt\n", rows: `["t"]`, message: flag},
		{name: "bytes", columns: "a BLOB", text: "a\n\\x00\n", rows: `["\\x00"]`, message: flag},
		{name: "only NULL", columns: "a, b", text: "a,b\n,\n1,2\n", rows: "[1 2]", message: flag},
		{name: "NULL in the only column", columns: "a", text: "a\n\n1\n", rows: "[1]", message: flag},
		{name: "an empty line", columns: "a, b", text: "a,b\n\n1,2\n", rows: "[1 2]"},
		{name: "no difference", columns: "a TEXT, b TEXT", text: "a,b\nt,\n", rows: `["t" null]`},
		{name: "all cells quoted", columns: "a, b", text: "\"a\",\"b\"\n\"1\",\"\"\n", rows: "[1 null]"},
		{name: "semicolons", columns: "a, b DEFAULT 5", text: "a;b\n1;\n", rows: "[1 5]"},
	})
}

func TestTextInNumericColumn(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	mustRun(t, c, "CREATE TABLE t (id INTEGER PRIMARY KEY, price REAL, n INT, day DATE, wait INTERVAL)")
	for name, text := range map[string]string{
		"t.csv":   "price,n,day,wait\n$12.50,7,2026-01-05,1 day\n$3,8,,\n",
		"t.jsonl": `{"id":"rejected","n":"x"}` + "\n" + `{"price":"$12.50","n":" 7"}` + "\n" + `{"price":"$3"}`,
	} {
		done, report := importText(t, c, "sql/t", name, text, Import{})
		const want = `warning: line 2, column price: "$12.50" is stored as text`
		if done.Written != 2 || !mentions(report, want) || strings.Count(report, "warning") != 1 {
			t.Errorf("%s: %+v\n%s", name, done, report)
		}
	}
}
