package transfer

import (
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
)

func TestMySQLDialect(t *testing.T) {
	t.Parallel()
	my := Import{Options: formats.Options{Dialect: formats.DialectMySQL}}
	latin := Import{Options: formats.Options{Dialect: formats.DialectMySQL, Encoding: "latin1"}}
	const two = "a TEXT DEFAULT 'x', b TEXT DEFAULT 'x'"
	runTableCases(t, []tableCase{
		{"NULL and empty text", two, "\\N\t\n\t\n\\\\N\ta\\N\n", `[null ""]["" ""]["\\N" "aN"]`, "", my},
		{"escapes", "a TEXT", `\0\b\f\n\r\t\v\Z\q\ñ\\`, `["\u0000\b\f\n\r\t\u000b\u001aqñ\\"]`, "", my},
		{"escaped separators", two, "1\\\t2\t3\\\n4\\\\\n5\n", `["1\t2" "3\n4\\"]`, "line 3: has 1 cell, the table takes 2", my},
		{"quotes and spaces", two, "\"x\t '=1 \n", `["\"x" " '=1 "]`, "", my},
		{"carriage returns", "a TEXT", "x\ry\rz\n", `["x\ry\rz"]`, "", my},
		{"one column", "a TEXT", "\n\\N\nx\n", `[""][null]["x"]`, "", my},
		{"mixed line endings", "a TEXT", "x\ny\r\nz\n", `["x"]["y\r"]["z"]`, "line 2: the row ends with a carriage return", my},
		{"an empty table", two, "", "", "", my},
		{"a cut file", two, "1\t2\n3\t\\", `["1" "2"]`, "line 2: ends with a backslash", my},
		{"a generated column", "a INT, b AS (a + 1), c BOOLEAN", "1\tt\n", "[1 2 1]", "", my},
		{"bytes", "a BLOB", "\xff\xfe\\0\n\n", `[{"blob":"//4A"}][{"blob":""}]`, "", my},
		{"bytes of COPY", "a BLOB", "\\\\x00ff\n\\N\n", `[{"blob":"AP8="}][null]`, "hexadecimal", my},
		{"bytes that look like COPY's", "a BLOB", "\\\\x\nb\n", `[{"blob":"XHg="}][{"blob":"Yg=="}]`, "stored as it is written", my},
		{"bytes as text", two, "1\t2\n3\t\xff\n", "", "line 2, column b: the text is not UTF-8", my},
		{"an encoding", "a TEXT", "\xf1\n", `["ñ"]`, "", latin},
		{"an encoding and bytes", "a BLOB", "\xf1\n", "", "USING utf8mb4", latin},
		{"UTF-16", "a TEXT", "\xff\xfex\x00\n\x00", `["x"]`, "", my},
		{"no names", "", "1\n", "sqlite_error: no such table: t", "--columns: is required", my},
		{"a new table", "", "007\t1e30\n", `["007" 1e+30]`, "Column b has no", Import{Options: formats.Options{Dialect: formats.DialectMySQL, Columns: "a,b"}}},
		{"options", two, "1\\,2,NULL\n", `[null "1,2"]`, "", Import{Options: formats.Options{Dialect: formats.DialectMySQL, Columns: "b,a", Delimiter: ",", Null: "NULL"}}},
		{"a header", two, "a\tB\n", `["a" "B"]`, "--skip-lines 1", my},
		{"CRLF", two, "1\t2\r\n3\t4", `["1" "2\r"]["3" "4"]`, "CRLF", my},
		{"enclosed cells", two, "1\t\"2\"\n", `["1" "\"2\""]`, "ENCLOSED BY", my},

		{"empty text without the dialect", two, "a\tb\n1\t\n", `["1" "x"]`, "--dialect mysql", Import{Options: formats.Options{Null: `\N`}}},
		{"an escape without the dialect", two, "a\tb\n\\n\t\\N\n", `["\\n" "\\N"]`, "--dialect mysql", Import{}},
		{"no need for the dialect", two, "a\tb\n1\t\\N\n", `["1" null]`, "", Import{Options: formats.Options{Null: `\N`}}},
	})
}
