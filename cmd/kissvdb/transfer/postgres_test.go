package transfer

import (
	"strings"
	"testing"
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
	pg := Import{Dialect: dialectPostgres}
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
			Import{Dialect: dialectPostgres, Delimiter: "|", Null: "N", Columns: "a,b,c"}},
		{"carriage returns", "a TEXT", "\"x\ry\rz\"\n", `["x\ry\rz"]`, "", Import{Dialect: dialectPostgres, Columns: "a"}},
		{"a row like Excel's delimiter line", "a TEXT, b TEXT", "sep=,\n", `["sep=" null]`, "",
			Import{Dialect: dialectPostgres, Columns: "a,b"}},
		{"types", "a, b", "a,b\n1,02\n3,\"\"\n", `["1" 2]`, `line 3: column b: "" is not`,
			Import{Dialect: dialectPostgres, Types: "a=text,b=number"}},
		{"another dialect", "a", "a\n1\n", "", "--dialect: must be postgres", Import{Dialect: "mysql"}},
	})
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
